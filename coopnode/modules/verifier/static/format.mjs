// Formats prices, dates and names in the same way as the shop pages.

const MINUTE_S = 60;
const HOUR_S = 60 * MINUTE_S;
const DAY_S = 24 * HOUR_S;

// Control and bidirectional formatting characters could garble adjacent text. Joiners are kept, because emoji and
// Persian need them.
const UNSAFE_CHARS = /[\u0000-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069\ufeff\ufff9-\ufffb]/g;

/** Strip unsafe characters from untrusted text and wrap it in a bidirectional isolate. */
export function isolateText(text) {
  return `\u2068${text.replace(UNSAFE_CHARS, "")}\u2069`;
}

export function formatPrice(minor, currency) {
  const digits = getCurrencyDigits(currency);
  const text = String(minor).padStart(digits + 1, "0");
  const major = BigInt(text.slice(0, text.length - digits)).toLocaleString("en");
  return `${major}${digits ? `.${text.slice(-digits)}` : ""} ${currency}`;
}

function getCurrencyDigits(currency) {
  return new Intl.NumberFormat("en", { style: "currency", currency }).resolvedOptions().maximumFractionDigits;
}

export function formatQuantity(milli) {
  return (milli / 1000).toLocaleString("en", { maximumFractionDigits: 3 });
}

export function formatAge(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < MINUTE_S) return "just now";
  if (seconds < HOUR_S) return formatUnitsAgo(Math.floor(seconds / MINUTE_S), "minute");
  if (seconds < 2 * DAY_S) return formatUnitsAgo(Math.floor(seconds / HOUR_S), "hour");
  return formatUnitsAgo(Math.floor(seconds / DAY_S), "day");
}

const formatUnitsAgo = (number, unit) => `${number.toLocaleString("en")} ${unit}${number === 1 ? "" : "s"} ago`;

export function formatDateTime(ms) {
  const date = new Date(ms);
  return Number.isNaN(date.getTime())
    ? "an invalid date"
    : date.toLocaleString("en-GB", {
        day: "numeric",
        month: "long",
        year: "numeric",
        hour: "2-digit",
        minute: "2-digit",
      });
}

export function formatDate(ms) {
  return new Date(ms).toLocaleDateString("en-GB", { day: "numeric", month: "long", year: "numeric" });
}
