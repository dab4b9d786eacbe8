// Makes the import grid's cells editable, and saves each correction at once. The server renders the result.
"use strict";
{
  const byId = (id) => document.getElementById(id);
  const listOptions = () => [...document.querySelectorAll("#grid-form [type=checkbox]")];
  const getOptions = () => Object.fromEntries(listOptions().map((box) => [box.name, box.checked ? box.value : ""]));
  // Corrections are sent one by one, because each must name the version that the one before it has left.
  let queue = Promise.resolve();
  let pendingCount = 0;
  let version, fullCheck, isReplacing;

  const load = async (url, options) => {
    const response = await fetch(url, options);
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (!page.getElementById("grid-scroll")) throw new Error(response.statusText);
    return page;
  };

  // Replace the page's content, but keep the scroll position, the options and what is being typed.
  const show = (page) => {
    const focused = document.activeElement;
    const options = listOptions();
    const { scrollLeft, scrollTop } = byId("grid-scroll");
    isReplacing = true;
    byId("main").replaceChildren(...page.getElementById("main").childNodes);
    isReplacing = false;
    for (const box of options) byId(box.id).checked = box.checked;
    byId("grid-scroll").scrollTo(scrollLeft, scrollTop);
    const successor = byId(focused.id) ?? byId("grid-scroll");
    activate();
    successor.focus({ preventScroll: true });
    if (successor.matches("textarea") && focused.value !== focused.defaultValue) successor.value = focused.value;
  };

  const activate = () => {
    version = byId("grid-form").elements.file.value;
    for (const cell of document.querySelectorAll("#grid-scroll [data-column]")) cell.readOnly = false;
    if (!byId("grid-rest")) return;
    fullCheck = new AbortController();
    const url = `${byId("grid-rest").href}&${new URLSearchParams(getOptions())}`;
    load(url, { signal: fullCheck.signal }).then(show, () => {}); // If it fails, the link remains.
  };

  const showFailure = () => {
    const note = Object.assign(document.createElement("p"), { className: "note error", role: "alert" });
    note.textContent = byId("import-grid").dataset.failed;
    byId("import-grid").prepend(note);
    byId("grid-import").disabled = true;
  };

  const correct = (fields) => {
    fullCheck?.abort();
    pendingCount += 1;
    byId("import-grid").ariaBusy = "true";
    const send = async () => {
      const form = byId("grid-form");
      const values = { ...getOptions(), ...fields, form: form.elements.form.value, file: version, correct: 1 };
      const page = await load(form.action, { method: "POST", body: new URLSearchParams(values) });
      version = page.getElementById("grid-form").elements.file.value;
      if (pendingCount === 1) show(page);
    };
    queue = queue.then(send).catch(showFailure).finally(() => (pendingCount -= 1));
  };

  const saveCell = (cell) => {
    if (isReplacing || cell.value === cell.defaultValue) return;
    cell.defaultValue = cell.value;
    correct({ step: "edit", rows: cell.closest("tr").dataset.row, column: cell.dataset.column, text: cell.value });
  };

  if (byId("grid-scroll")) {
    // Reloading must show the draft, not upload the file again.
    history.replaceState(null, "", byId("import-grid").dataset.page + location.hash);
    activate();
    document.addEventListener("change", ({ target }) => {
      if (target.form === byId("grid-form")) correct(target.matches("select") ? { [target.name]: target.value } : {});
    });
    document.addEventListener("focusout", ({ target }) => target.matches("[data-column]") && saveCell(target));
    document.addEventListener("keydown", (event) => {
      const cell = event.target;
      if (!cell.matches("[data-column]") || event.isComposing) return;
      if (event.key === "Escape") cell.value = cell.defaultValue;
      if (event.key !== "Enter" || event.shiftKey) return;
      event.preventDefault();
      saveCell(cell);
    });
    document.addEventListener("submit", (event) => {
      const { target: form, submitter } = event;
      if (!form.closest("#import-grid")) return;
      if (form !== byId("grid-form")) {
        event.preventDefault();
        correct(Object.fromEntries(new FormData(form, submitter)));
      } else if (pendingCount) {
        event.preventDefault();
        const confirmed = form.elements.confirmed.value; // not the questions that are yet to appear
        queue.then(() => {
          byId("grid-form").elements.confirmed.value = confirmed;
          (byId("grid-form").elements[submitter.name] ?? byId("grid-import")).click();
        });
      }
    });
  }
}
