// Saves each change to the cart at once and shows the new totals. Without JavaScript, "Update cart" does the same.
"use strict";
const cartForm = document.querySelector("form[data-cart]");
let pendingUpdate = new AbortController();
let pointerReleased = Promise.resolve();

async function updateCart() {
  pendingUpdate.abort();
  const { signal } = (pendingUpdate = new AbortController());
  if (!cartForm.checkValidity()) return;
  let page;
  try {
    const body = new URLSearchParams(new FormData(cartForm));
    const response = await fetch(cartForm.action, { method: "POST", body, signal });
    page = response.ok && new DOMParser().parseFromString(await response.text(), "text/html");
  } catch {
    return; // The button still works.
  }
  await pointerReleased; // Replacing a control in the middle of a click would swallow the click.
  if (signal.aborted) return;
  const contents = page && page.querySelector("[data-cart-contents]");
  if (contents) showContents(contents);
  else cartForm.submit(); // Shows the error, or the empty cart.
}

function showContents(contents) {
  const focused = document.activeElement;
  const findNamesakes = () => [...cartForm.elements].filter(({ name }) => name === focused.name);
  const position = findNamesakes().indexOf(focused);
  cartForm.querySelector("[data-cart-contents]").replaceWith(contents);
  contents.querySelectorAll("button[data-locate]").forEach(enableLocateButton);
  if (!focused.isConnected) {
    const control = findNamesakes()[position];
    control?.focus({ preventScroll: true });
    if (control?.type === "text") control.setSelectionRange(focused.selectionStart, focused.selectionEnd);
  }
  cartForm.querySelector("[data-cart-status]").textContent = contents.querySelector(".sum").textContent;
}

if (cartForm) {
  cartForm.addEventListener("change", ({ target }) => target.name === "discount_code" || updateCart());
  // An answer to older input must not overwrite newer input.
  for (const type of ["input", "submit"]) cartForm.addEventListener(type, () => pendingUpdate.abort());
  cartForm.addEventListener("pointerdown", () => {
    pointerReleased = new Promise((resolve) => {
      // A drop-down list may swallow pointerup, and then ends with input.
      for (const type of ["pointerup", "pointercancel", "input"]) {
        addEventListener(type, () => setTimeout(resolve, 50), { once: true });
      }
    });
  });
}
