// Suggests the shop's products in fields with `data-chooser`; see macros/product_chooser.html.
// It follows the combobox pattern of the ARIA Authoring Practices.
"use strict";

class ProductChooser {
  static TYPING_PAUSE_MS = 200;
  products = [];
  activeIndex = -1;

  constructor(input) {
    this.input = input;
    this.separator = input.matches("textarea") ? "\n" : ",";
    this.list = Object.assign(document.createElement("ul"), { id: `${input.id}-products`, role: "listbox" });
    this.status = Object.assign(document.createElement("small"), { ariaLive: "polite" });
    const popup = Object.assign(document.createElement("div"), { className: "chooser" });
    popup.append(this.list, this.status);
    input.after(popup);
    Object.assign(input, { autocomplete: "off", ariaAutoComplete: "list" });
    if (input.matches("input")) input.role = "combobox";
    input.setAttribute("aria-controls", this.list.id);
    this.status.textContent = input.dataset.chosen ?? "";
    this.show([]);

    input.addEventListener("input", () => {
      this.close();
      this.timer = setTimeout(() => this.search(), ProductChooser.TYPING_PAUSE_MS);
    });
    input.addEventListener("click", () => this.search());
    input.addEventListener("blur", () => this.close());
    input.addEventListener("keydown", (event) => this.handleKey(event));
    this.list.addEventListener("mousedown", (event) => event.preventDefault()); // keeps the focus in the field
  }

  /** The entries in the field. The last one is being typed. */
  get entries() {
    return this.input.dataset.chooser === "list" ? this.input.value.split(this.separator) : [this.input.value];
  }

  /** Show the matches, and return the product that the text identifies, if any. */
  async search() {
    this.close();
    this.request = new AbortController();
    const query = new URLSearchParams({ q: this.entries.at(-1).trim() });
    try {
      const response = await fetch(`/admin/stock/suggestions?${query}`, { signal: this.request.signal });
      const { products, sku, label, empty } = await response.json();
      this.list.ariaLabel = label;
      this.show(products);
      this.status.textContent = products.length ? "" : empty;
      return products.find((product) => product.sku === sku);
    } catch {
      return undefined; // Overtaken or offline. The field still takes text.
    }
  }

  show(products) {
    this.products = products;
    this.activeIndex = -1;
    this.list.replaceChildren(...products.map((product, index) => {
      const option = Object.assign(document.createElement("li"), { id: `${this.list.id}-${index}`, role: "option" });
      option.append(product.title, Object.assign(document.createElement("small"), { textContent: product.details }));
      option.addEventListener("click", () => this.choose(product));
      return option;
    }));
    this.list.hidden = !products.length;
    if (this.input.role) this.input.ariaExpanded = !this.list.hidden;
    this.input.removeAttribute("aria-activedescendant");
  }

  close() {
    clearTimeout(this.timer);
    this.request?.abort();
    this.show([]);
  }

  choose(product) {
    const mode = this.input.dataset.chooser;
    const entries = mode === "list" ? [...this.entries.slice(0, -1), product.sku, ""] : [product.sku];
    this.input.value = entries.join(this.separator);
    this.status.textContent = product.title;
    const { priceField } = this.input.dataset;
    if (priceField) Object.assign(this.input.form.elements[priceField], { value: "", placeholder: product.price });
    this.close();
    if (mode === "submit") this.input.form.requestSubmit();
  }

  moveBy(step) {
    this.activeIndex = Math.max(0, Math.min(this.activeIndex + step, this.products.length - 1));
    const active = this.list.children[this.activeIndex];
    for (const option of this.list.children) option.ariaSelected = option === active;
    this.input.setAttribute("aria-activedescendant", active.id);
    active.scrollIntoView({ block: "nearest" });
  }

  async handleKey(event) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const active = this.products[this.activeIndex];
    if (step && this.products.length) {
      event.preventDefault();
      this.moveBy(step);
    } else if (event.key === "Escape") {
      this.close();
    } else if (event.key === "Enter" && (active || this.input.dataset.chooser !== "submit")) {
      event.preventDefault(); // A scanner ends with Enter, which must not send a half-filled form.
      // Move on before the search has answered, because the next scan does not wait for it.
      const isScan = !this.products.length;
      const next = isScan ? this.input.form.elements[this.input.dataset.nextField] : undefined;
      if (next?.matches("input")) next.focus();
      const product = active ?? (await this.search());
      if (product) this.choose(product);
      else if (next) this.input.focus();
      if (product && next?.matches("button")) next.click();
    }
  }
}

for (const total of document.querySelectorAll("[data-until-edited]")) {
  total.closest("form").addEventListener("input", ({ target }) => {
    if (target.type !== "checkbox") total.remove();
  });
}
for (const input of document.querySelectorAll("[data-chooser]")) new ProductChooser(input);

// A stock sheet takes its unsaved quantities along to the next search or page.
for (const sheet of document.querySelectorAll("[data-stock-sheet]")) {
  const browse = (event, query) => {
    if (![...sheet.querySelectorAll("[name^=quantity]")].some((input) => input.value)) return;
    event.preventDefault();
    const saveUrl = sheet.action;
    sheet.action = `?${new URLSearchParams(query)}&browse=1`;
    sheet.submit();
    sheet.action = saveUrl; // for the back button
  };
  const search = sheet.parentElement.querySelector("[role=search]");
  search.addEventListener("submit", (event) => browse(event, new FormData(search)));
  for (const link of sheet.parentElement.querySelectorAll("a[rel=prev], a[rel=next]")) {
    link.addEventListener("click", (event) => browse(event, link.search));
  }
}
