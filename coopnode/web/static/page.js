// What every page does better with a script: moments in the reader's own time zone, and "use my position".
// Without it moments say that they are UTC, and a place is typed.
"use strict";
const speaks = { en: "en-GB" }[document.documentElement.lang] ?? document.documentElement.lang;
const DAY = { day: "numeric", month: "short", year: "numeric" };
const [days, moments] = [DAY, { ...DAY, hour: "2-digit", minute: "2-digit" }].map(
  (parts) => new Intl.DateTimeFormat(speaks, parts),
);
for (const time of document.querySelectorAll("time")) {
  const isDay = time.hasAttribute("data-day");
  if (!isDay) time.title = time.textContent;
  time.textContent = (isDay ? days : moments).format(new Date(time.dateTime));
}

// On a phone the way to the other pages is a line that can be moved: show the part where the reader is.
for (const here of document.querySelectorAll(".top nav [aria-current], .tabs [aria-current]")) {
  here.scrollIntoView({ block: "nearest", inline: "center" });
}

// How many things are in the cart: the pages are the same for everybody, so the browser remembers it.
const cart = document.getElementById("cart");
if (cart && navigator.cookieEnabled) {
  const told = document.querySelector("[data-items]");
  if (told) localStorage.setItem(cart.pathname, told.dataset.items);
  const badge = cart.querySelector(".badge");
  badge.textContent = localStorage.getItem(cart.pathname);
  badge.hidden = !Number(badge.textContent);
}

// Where an answer is awaited, look again after a while, unless the reader has begun to do something.
if (document.querySelector("[data-again]")) {
  const timer = setTimeout(() => location.replace(location.pathname), 8_000);
  document.querySelector("main").addEventListener("click", () => clearTimeout(timer), { once: true });
}

// Countries by their names; without a script they have two letters.
for (const one of document.querySelectorAll("[data-countries] option:not([value])")) {
  one.value = one.text;
  one.text = new Intl.DisplayNames([speaks], { type: "region" }).of(one.value);
}

// Browsers tell where they are only to pages that nobody on the way can change.
for (const button of document.querySelectorAll("button[data-locate]")) {
  if (!isSecureContext || !navigator.geolocation) continue;
  const told = document.getElementById(button.getAttribute("aria-describedby"));
  button.hidden = false;
  button.addEventListener("click", () => {
    button.disabled = true;
    navigator.geolocation.getCurrentPosition(
      ({ coords }) => {
        // Three decimals are some hundred metres: near enough to shop, and not the house.
        button.form.elements.near.value = `${coords.latitude.toFixed(3)}, ${coords.longitude.toFixed(3)}`;
        button.disabled = false;
        button.form.requestSubmit();
      },
      () => {
        button.disabled = false;
        told.textContent = button.dataset.locate;
      },
      { maximumAge: 600_000, timeout: 10_000 },
    );
  });
}
