import fs from "node:fs";
import path from "node:path";
import v8 from "node:v8";

/** A directory with one file per value. Writes are atomic and durable (§10.5.5). */
export class Store {
  constructor(directory) {
    this.directory = directory;
    fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
  }

  read(name) {
    const file = this.#file(name);
    return fs.existsSync(file) ? v8.deserialize(fs.readFileSync(file)) : undefined;
  }

  /** The values whose names begin with a prefix. */
  readAll(prefix) {
    const files = fs.readdirSync(this.directory).filter((file) => file.startsWith(prefix) && file.endsWith(".bin"));
    return files.map((file) => this.read(path.basename(file, ".bin")));
  }

  write(name, value) {
    const temporary = `${this.#file(name)}.new`;
    fs.writeFileSync(temporary, v8.serialize(value), { mode: 0o600 });
    flush(temporary);
    fs.renameSync(temporary, this.#file(name));
    flush(this.directory);
  }

  remove(name) {
    fs.rmSync(this.#file(name), { force: true });
  }

  #file(name) {
    return path.join(this.directory, `${name}.bin`);
  }
}

function flush(file) {
  const descriptor = fs.openSync(file);
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}
