import { randomBytes } from "node:crypto";
import { EventEmitter } from "node:events";
import { hex } from "../protocol/bytes.mjs";
import { exchangeKeyPair, signingKeyPair } from "../protocol/crypto.mjs";
import { createIdentity, decodeIdentity, memberIdOf } from "../protocol/identity.mjs";
import { signObject } from "../protocol/signed.mjs";
import { decodeStatement, nextRevision, statementSlot } from "../protocol/statements.mjs";

/** This member's keys and current statements. Emits "statement" for each one that it publishes. */
export class Account extends EventEmitter {
  epoch = 0;
  instance = randomBytes(8);

  constructor(store, genesis) {
    super();
    if (!store.read("keys")) {
      store.write("keys", { seed: randomBytes(32), encryptionSecret: randomBytes(32), storeNonce: randomBytes(8) });
    }
    const keys = store.read("keys");
    this.store = store;
    this.coopId = genesis.block.id;
    this.originId = genesis.originId;
    this.storeNonce = keys.storeNonce;
    this.keyPair = signingKeyPair(keys.seed);
    this.encryptionKeyPair = exchangeKeyPair(keys.encryptionSecret);
    this.log = [createIdentity(this.keyPair)];
    this.member = memberIdOf(decodeIdentity(this.log[0]));
    this.statements = store.read("statements") ?? new Map();
  }

  /** The latest own statement in the slot that the kind and fields select. */
  current(kind, fields = {}) {
    return this.statements.get(hex(statementSlot({ kind, member: this.member, ...fields })));
  }

  /** Sign a statement. It is stored first, so that no restart can repeat its revision (§3.6.2). */
  sign(kind, fields) {
    const revision = nextRevision(this.current(kind, fields), Date.now());
    const body = { v: 1, kind, member: this.member, epoch: this.epoch, revision, ...fields };
    const statement = decodeStatement(signObject(this.keyPair, kind, this.coopId, body));
    const statements = new Map(this.statements).set(hex(statementSlot(statement)), statement);
    this.store.write("statements", statements);
    this.statements = statements;
    return statement;
  }

  publish(kind, fields) {
    this.emit("statement", this.sign(kind, fields));
  }
}
