// Progressive enhancements for all pages, such as search suggestions and "use my location".
"use strict";
// Tabs scroll horizontally on phones; bring the current item into view.
for (const currentItem of document.querySelectorAll(".tabs [aria-current]")) {
  currentItem.scrollIntoView({ block: "nearest", inline: "center" });
}

// Pages are the same for all visitors, so the cart's item count is stored in the browser.
const cartLink = document.getElementById("cart");
function showItemCount(page) {
  if (!cartLink || !navigator.cookieEnabled) return;
  const itemCount = page.querySelector("[data-items]");
  if (itemCount) localStorage.setItem(cartLink.pathname, itemCount.dataset.items);
  const badge = cartLink.querySelector(".badge");
  badge.textContent = localStorage.getItem(cartLink.pathname);
  badge.hidden = !Number(badge.textContent);
}
showItemCount(document);

// "Continue shopping" leads back to this tab's last list of products, also by way of a product page.
if (cartLink && navigator.cookieEnabled) {
  if (document.querySelector("form[data-added]")) sessionStorage.setItem(cartLink.href, location.href.split("#")[0]);
  for (const link of document.querySelectorAll("a[data-continue]")) link.href = sessionStorage.getItem(cartLink.href) ?? link.href;
}

// Add from a result card without leaving the page. Requests take turns, because each one replaces the cart's cookie.
for (const form of document.querySelectorAll("form[data-added]")) {
  const status = form.appendChild(Object.assign(document.createElement("p"), { className: "visually-hidden", ariaLive: "polite" }));
  let queue = Promise.resolve();
  async function add(button) {
    const body = new URLSearchParams({ add: button.value });
    const response = await fetch(form.action, { method: "POST", body, keepalive: true }).catch(() => null);
    if (!response?.ok) {
      form.onsubmit = null;
      return form.requestSubmit(button); // Shows the error.
    }
    showItemCount(new DOMParser().parseFromString(await response.text(), "text/html"));
    button.classList.add("added");
    status.textContent = `${button.parentNode.querySelector("a").textContent}: ${form.dataset.added}`;
  }
  form.onsubmit = (event) => {
    event.preventDefault();
    queue = queue.finally(() => add(event.submitter));
  };
}

// Reload pages that await a response, unless the user has started interacting.
// The attribute's value is the query string to keep.
const refreshing = document.querySelector("[data-auto-refresh]");
if (refreshing) {
  const timer = setTimeout(() => location.replace(location.pathname + refreshing.dataset.autoRefresh), 8_000);
  document.querySelector("main").addEventListener("click", () => clearTimeout(timer), { once: true });
}

// Geolocation is only available in secure contexts.
function enableLocateButton(button) {
  if (!isSecureContext || !navigator.geolocation) return;
  const hint = document.getElementById(button.getAttribute("aria-describedby"));
  button.hidden = false;
  button.addEventListener("click", () => {
    button.disabled = true;
    navigator.geolocation.getCurrentPosition(
      ({ coords }) => {
        // Three decimals is about 100 m: enough for search without revealing the exact address.
        const { near, place } = button.form.elements;
        (near ?? place).value = `${coords.latitude.toFixed(3)}, ${coords.longitude.toFixed(3)}`;
        button.disabled = false;
        if (near) button.form.requestSubmit();
      },
      () => {
        button.disabled = false;
        hint.textContent = button.dataset.locate;
      },
      { maximumAge: 600_000, timeout: 10_000 },
    );
  });
}
document.querySelectorAll("button[data-locate]").forEach(enableLocateButton);

// Suggestions while typing. The arrow keys choose one, and Escape closes the list.
function enableSuggestions(input) {
  const list = Object.assign(document.createElement("ul"), { id: `${input.id}-suggestions`, className: "suggestions", hidden: true });
  list.setAttribute("role", "listbox");
  list.setAttribute("aria-label", input.placeholder);
  input.form.append(list);
  input.setAttribute("aria-autocomplete", "list");
  input.setAttribute("aria-controls", list.id);
  let timer, request, typed, selected;

  function show(texts) {
    const options = texts.map((textContent, index) => {
      const option = Object.assign(document.createElement("li"), { id: `${list.id}-${index}`, textContent, dir: "auto" });
      option.setAttribute("role", "option");
      return option;
    });
    list.replaceChildren(...options);
    list.hidden = !texts.length;
    select(null);
  }
  function select(option) {
    selected?.removeAttribute("aria-selected");
    selected = option;
    option?.setAttribute("aria-selected", "true");
    if (option) input.setAttribute("aria-activedescendant", option.id);
    else input.removeAttribute("aria-activedescendant");
  }
  function cancel() {
    clearTimeout(timer);
    request?.abort();
  }
  async function load() {
    request = new AbortController();
    try {
      const response = await fetch(`${input.dataset.suggest}?${new URLSearchParams({ q: typed })}`, { signal: request.signal });
      show(response.ok ? (await response.json()).suggestions : []);
    } catch {
      // Searching works without suggestions.
    }
  }

  input.addEventListener("input", () => {
    cancel();
    typed = input.value;
    if (typed.trim().length < 2) show([]);
    else timer = setTimeout(load, 150);
  });
  input.addEventListener("blur", () => (cancel(), show([])));
  input.addEventListener("keydown", (event) => {
    if (list.hidden || event.isComposing || !["ArrowDown", "ArrowUp", "Escape"].includes(event.key)) return;
    event.preventDefault();
    cancel();
    if (event.key === "Escape") show([]);
    else if (event.key === "ArrowDown") select(selected ? selected.nextSibling : list.firstChild);
    else select(selected ? selected.previousSibling : list.lastChild);
    input.value = selected?.textContent ?? typed;
  });
  list.addEventListener("mousedown", (event) => event.preventDefault()); // Keeps the focus in the field.
  list.addEventListener("click", ({ target }) => {
    if (target === list) return;
    input.value = target.textContent;
    input.form.requestSubmit();
  });
}
document.querySelectorAll("input[data-suggest]").forEach(enableSuggestions);

// Each variant has its own page, so take the quantity that was typed along.
const quantityInput = document.querySelector("form.add #quantity");
const typedQuantity = new URLSearchParams(location.hash.slice(1)).get("quantity");
if (quantityInput && typedQuantity) quantityInput.value = typedQuantity;
for (const link of document.querySelectorAll(".variant-option a")) {
  link.addEventListener("click", () => {
    const quantity = quantityInput?.value ?? typedQuantity;
    if (quantity && quantity !== quantityInput?.defaultValue) link.hash = new URLSearchParams({ quantity });
  });
}

// Remove an image that fails to load, which uncovers the placeholder behind it.
for (const image of document.querySelectorAll(".media img, .avatar img")) {
  if (image.complete && image.currentSrc && !image.naturalWidth) image.remove();
  else image.addEventListener("error", () => image.remove());
}
for (const input of document.querySelectorAll("[data-page-url]")) if (location.hash.startsWith("#coopnode")) input.value ||= location.href;

for (const button of document.querySelectorAll("button[data-print]")) {
  button.hidden = false;
  button.addEventListener("click", () => print());
}
