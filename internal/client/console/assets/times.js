// The server writes times in UTC. This module shows them in the browser's time zone, and adds that zone's name to the dates that
// the user enters. Only the server parses those, and it returns them in RFC 3339.

const utcTime = /\b(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)(\.\d{3})? UTC/g;
const resolvedTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,3})?(Z|[+-]\d\d:\d\d)$/;
const zoneName = Intl.DateTimeFormat().resolvedOptions().timeZone;

const calendarIcon = `<svg viewBox="0 0 16 16" aria-hidden="true"><path d="M2.5 3.5h11v10h-11zM2.5 6.5h11M5.5 1.5v3M10.5 1.5v3"/></svg>`;

/** @param {number | string} n */
const twoDigits = (n) => String(n).padStart(2, "0");

/**
 * Returns the parts of an instant in the browser's time zone.
 * @param {Date} instant
 */
function local(instant) {
  const east = -Math.round(instant.getTimezoneOffset()); // in minutes
  const text = new Date(instant.getTime() + east * 60000).toISOString();
  const [sign, hours, minutes] = [east < 0 ? "-" : "+", Math.floor(Math.abs(east) / 60), Math.abs(east) % 60];
  return {
    date: text.slice(0, -14),
    clock: text.slice(-13, -5),
    fraction: text.slice(-5, -1),
    zone: east === 0 ? "UTC" : `UTC${sign}${hours}${minutes ? `:${twoDigits(minutes)}` : ""}`,
  };
}

/**
 * Converts the times in a text that have the form "2026-11-30 08:00:00 UTC".
 * @param {string} text
 */
function localText(text) {
  return text.replace(utcTime, (whole, date, clock, fraction = "") => {
    const instant = new Date(`${date}T${clock}Z`);
    if (Number.isNaN(instant.getTime())) return whole;
    const t = local(instant);
    return `${t.date} ${t.clock}${fraction} ${t.zone}`;
  });
}

/**
 * Shows the times of HTML from the server in the browser's zone. It changes only marked elements, so that the contents of
 * records stay as they are. It must be called only once for an element.
 * @param {ParentNode} root
 */
export function localizeTimes(root) {
  for (const element of root.querySelectorAll("[data-times]")) {
    const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
    while (texts.nextNode()) texts.currentNode.nodeValue = localText(texts.currentNode.nodeValue ?? "");
    const title = element.getAttribute("title");
    if (title) element.setAttribute("title", localText(title));
  }
  for (const cell of root.querySelectorAll("td.time")) { // the heading of the column names the zone
    if (cell.textContent === "–") continue;
    const utc = `${cell.textContent} UTC`;
    const converted = localText(utc);
    const convertible = /^\d{4}-/.test(utc);
    cell.textContent = convertible ? converted.replace(/ UTC\S*$/, "") : utc;
    cell.setAttribute("title", utc);
  }
  for (const element of root.querySelectorAll("time")) { // a time of day, which may have a day before it and a zone after it
    const instant = new Date(element.dateTime);
    const t = local(instant);
    element.textContent = (element.textContent ?? "")
      .replace(/^\w{3} \d+/, instant.toLocaleDateString("en-US", { month: "short", day: "numeric" }))
      .replace(/\d\d:\d\d(:\d\d)?/, (clock) => t.clock.slice(0, clock.length))
      .replace("UTC", t.zone);
  }
  for (const name of root.querySelectorAll("[data-zone]")) name.textContent = zoneName;
}

/**
 * Adds the browser's zone to a text that starts like a date. It returns other text, such as an offset or an age, unchanged.
 * @param {string} text
 */
function withZone(text) {
  return /^\s*\d{4}-[^[]*$/.test(text) ? `${text.trim()}[${zoneName}]` : text;
}

/**
 * Reports whether the browser's clock shows the time of an instant twice, because it is turned back.
 * @param {Date} instant
 */
function occursTwice(instant) {
  /** @param {number} minutes */
  const offsetAfter = (minutes) => new Date(instant.getTime() + minutes * 60000).getTimezoneOffset();
  const turnedBack = offsetAfter(24 * 60) - offsetAfter(-24 * 60);
  return turnedBack > 0 && offsetAfter(-turnedBack) !== offsetAfter(turnedBack);
}

/**
 * Converts a field's value from the server to the browser's zone. It has an offset only in the hour that occurs twice.
 * @param {string} text
 */
function asEntered(text) {
  const instant = new Date(text);
  const dayExists = () => new Date(text.slice(0, 10)).toISOString().startsWith(text.slice(0, 10)); // Date accepts February 30
  if (!resolvedTime.test(text) || Number.isNaN(instant.getTime()) || !dayExists()) return text.replace(`[${zoneName}]`, "");
  const t = local(instant);
  const short = `${t.date} ${t.clock}${t.fraction}`.replace(/(:00)?\.000$/, "");
  return occursTwice(instant) ? `${short} ${t.zone}` : short;
}

/**
 * Makes a field take times in the browser's zone, and gives it a date picker. It stays a text field, because it also takes
 * offsets and ages.
 * @param {HTMLInputElement} field
 */
export function enterLocalTimes(field) {
  field.defaultValue = asEntered(field.defaultValue);
  field.form?.addEventListener("formdata", ({ formData }) => formData.set(field.name, withZone(field.value)));

  const picker = Object.assign(document.createElement("input"), { type: "datetime-local", tabIndex: -1, ariaHidden: "true" });
  const button = Object.assign(document.createElement("button"), { type: "button", innerHTML: calendarIcon });
  button.ariaLabel = button.title = "Pick a date and time";
  button.addEventListener("click", () => {
    picker.value = field.value.replace(" ", "T").slice(0, "2026-11-30T08:00".length); // the browser drops other text
    picker.showPicker();
  });
  picker.addEventListener("input", () => {
    field.value = picker.value.replace("T", " ");
    const kind = field.form?.elements.namedItem("to"); // of a reset of offsets
    if (kind instanceof HTMLSelectElement && picker.value) kind.value = "time";
  });
  const box = Object.assign(document.createElement("span"), { className: "time-input" });
  const focused = document.activeElement === field;
  field.replaceWith(box);
  box.append(field, button, picker);
  if (focused) field.focus();
}
