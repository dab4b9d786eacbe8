// Progressive enhancement for all pages: local time zones and "Use my location".
// Without JavaScript, times are shown in UTC and the location is entered manually.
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

// On phones the navigation scrolls horizontally: scroll the current page into view.
for (const here of document.querySelectorAll(".top nav [aria-current], .tabs [aria-current]")) {
  here.scrollIntoView({ block: "nearest", inline: "center" });
}

// Pages are cached for all visitors, so the cart count is stored in the browser.
const cart = document.getElementById("cart");
if (cart && navigator.cookieEnabled) {
  const told = document.querySelector("[data-items]");
  if (told) localStorage.setItem(cart.pathname, told.dataset.items);
  const badge = cart.querySelector(".badge");
  badge.textContent = localStorage.getItem(cart.pathname);
  badge.hidden = !Number(badge.textContent);
}

// Reload while a response is pending, unless the user has started interacting.
if (document.querySelector("[data-again]")) {
  const timer = setTimeout(() => location.replace(location.pathname), 8_000);
  document.querySelector("main").addEventListener("click", () => clearTimeout(timer), { once: true });
}

// Replace two-letter country codes with localized names.
for (const one of document.querySelectorAll("[data-countries] option:not([value])")) {
  one.value = one.text;
  one.text = new Intl.DisplayNames([speaks], { type: "region" }).of(one.value);
}

// Geolocation is only available in secure contexts.
for (const button of document.querySelectorAll("button[data-locate]")) {
  if (!isSecureContext || !navigator.geolocation) continue;
  const told = document.getElementById(button.getAttribute("aria-describedby"));
  button.hidden = false;
  button.addEventListener("click", () => {
    button.disabled = true;
    navigator.geolocation.getCurrentPosition(
      ({ coords }) => {
        // Three decimals is about 100 m: precise enough for search without identifying an address.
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
