// Prices the order again when the destination or a delivery method changes. Without JavaScript, "Update total" does the
// same. Text fields are never replaced, so nothing that the buyer is typing gets lost.
"use strict";
const checkoutForm = document.querySelector("form[data-checkout]");
const orderButton = document.getElementById("place-order");
let pendingUpdate = new AbortController();
let isOutdated = false;

async function updateCheckout() {
  isOutdated = true;
  pendingUpdate.abort();
  const { signal } = (pendingUpdate = new AbortController());
  const body = new URLSearchParams(new FormData(checkoutForm));
  body.set("update", "1");
  try {
    const response = await fetch(checkoutForm.action, { method: "POST", body, signal });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (!signal.aborted && page.getElementById("review")) showUpdate(page);
  } catch {
    // The server compares the totals again when the order is placed.
  }
}

function showUpdate(page) {
  isOutdated = false;
  const focusedId = document.activeElement.id;
  const payments = [...checkoutForm.querySelectorAll("#payment :checked")];
  for (const part of checkoutForm.querySelectorAll("[data-live]")) {
    const fresh = page.getElementById(part.id);
    if (!part.contains(document.activeElement) || !part.id.endsWith("-region")) part.replaceWith(fresh);
  }
  for (const radio of checkoutForm.querySelectorAll("#payment input")) {
    if (payments.some(({ name, value }) => name === radio.name && value === radio.value)) radio.checked = true;
  }
  const address = document.getElementById("shipping-address");
  address.hidden = page.getElementById(address.id).hidden;
  for (const control of address.querySelectorAll("[name]")) {
    control.required = Boolean(page.getElementById(control.id)?.required);
  }
  orderButton.disabled = page.getElementById(orderButton.id).disabled;
  orderButton.textContent = page.getElementById(orderButton.id).textContent;
  document.getElementById(focusedId)?.focus({ preventScroll: true });
  checkoutForm.querySelector("[data-checkout-status]").textContent = checkoutForm.querySelector(".sum").textContent;
}

checkoutForm.querySelector("[data-without-script]").hidden = true;
checkoutForm.addEventListener("change", ({ target }) => {
  if (/^shipping_(method|region|postcode|city|site)|_country$|^repeat$|^delivery_date_|^cost_center$|^vat_id$/.test(target.name)) updateCheckout();
});
// The total must not change between pressing the button and releasing it.
orderButton.addEventListener("pointerdown", () => setTimeout(() => pendingUpdate.abort()));
checkoutForm.addEventListener("submit", () => pendingUpdate.abort());
// If the browser refuses to submit, nothing else would make up for the aborted update.
checkoutForm.addEventListener("invalid", () => isOutdated && pendingUpdate.signal.aborted && updateCheckout(), true);

// Keep what the buyer has typed, in this tab only, while they go back to the cart.
const draftKey = `checkout ${checkoutForm.action}`;
const draft = JSON.parse(sessionStorage.getItem(draftKey) ?? "{}");
for (const [name, value] of Object.entries(draft)) {
  const control = checkoutForm.elements.namedItem(name);
  if (!control || (location.search && name.startsWith("shipping_"))) continue; // A saved address was chosen.
  control.value = value;
  if (value) control.closest("details")?.setAttribute("open", "");
}
if (Object.keys(draft).length) updateCheckout();
checkoutForm.addEventListener("input", ({ target }) => {
  if (["radio", "checkbox"].includes(target.type)) return;
  sessionStorage.setItem(draftKey, JSON.stringify(Object.assign(draft, { [target.name]: target.value })));
});
checkoutForm.addEventListener("submit", () => sessionStorage.removeItem(draftKey));
