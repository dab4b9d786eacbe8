// Prices, ages and names as a buyer reads them, in the same form as on the pages of a node.

const MINUTE = 60;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

// Controls, and what turns the reading direction: they could garble what stands around. Joiners of emoji and of Persian
// words stay.
const UNSHOWN = /[\u0000-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069\ufeff\ufff9-\ufffb]/g;

/** Write what somebody else has chosen, kept apart from the words around it. */
export function quoted(text) {
  return `\u2068${text.replace(UNSHOWN, "")}\u2069`;
}

export function price(minor, currency) {
  const digits = decimals(currency);
  const text = String(minor).padStart(digits + 1, "0");
  const whole = BigInt(text.slice(0, text.length - digits)).toLocaleString("en");
  return `${whole}${digits ? `.${text.slice(-digits)}` : ""} ${currency}`;
}

function decimals(currency) {
  return new Intl.NumberFormat("en", { style: "currency", currency }).resolvedOptions().maximumFractionDigits;
}

export function quantity(milli) {
  return (milli / 1000).toLocaleString("en", { maximumFractionDigits: 3 });
}

export function ago(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < MINUTE) return "just now";
  if (seconds < HOUR) return times(Math.floor(seconds / MINUTE), "minute");
  if (seconds < 2 * DAY) return times(Math.floor(seconds / HOUR), "hour");
  return times(Math.floor(seconds / DAY), "day");
}

const times = (number, unit) => `${number.toLocaleString("en")} ${unit}${number === 1 ? "" : "s"} ago`;

export function moment(ms) {
  const date = new Date(ms);
  return Number.isNaN(date.getTime())
    ? "an impossible date"
    : date.toLocaleString("en-GB", {
        day: "numeric",
        month: "long",
        year: "numeric",
        hour: "2-digit",
        minute: "2-digit",
      });
}

export function day(ms) {
  return new Date(ms).toLocaleDateString("en-GB", { day: "numeric", month: "long", year: "numeric" });
}
