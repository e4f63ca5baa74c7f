// Optional enhancements of the form of a link.
//
//   <form data-unsaved="question">   while it has edits, asks before the page is left or another form is sent
//                                    It is sent from here, so that it stays if no page of Stint comes back.
//   <form data-edited>               has such edits from the start, because the server has refused them
//   <input id="tags" list="name">    suggests the list's tags after each comma too
//   <select name="zone">             converts the times that weren't edited to the chosen zone
//   <p data-if-longer="bytes">       is shown while the campaign's name is longer
//   <summary><span class="values">   gets the edited values of its group when that is folded

/** Longer than Stint and its proxy wait. */
const TIMEOUT_MS = 90_000;

/** The form's values when nothing was left to save. */
let saved = "";

/** @returns {HTMLFormElement | null} */
const linkForm = () => document.querySelector("form[data-unsaved]");
const values = () => JSON.stringify([...new FormData(linkForm() ?? undefined)]);

/** Prepares the form of a new page, or of an answer. */
function begin() {
  saved = linkForm()?.hasAttribute("data-edited") ? "" : values();
  suggestTags();
}

/**
 * @param {HTMLFormElement} form
 * @param {HTMLElement | null} submitter
 */
async function send(form, submitter) {
  const body = new URLSearchParams([...new FormData(form, submitter)].map(([name, value]) => [name, `${value}`]));
  form.setAttribute("aria-busy", "true");
  // The fragment says "Saved" about the last save. This also lets "Back" load a page that has answered a POST.
  document.getElementById("done")?.remove();
  history.replaceState(null, "", location.pathname + location.search);
  // Only the page knows the address with its version, under which that module is loaded already.
  const shared = document.querySelector("script[src*='/static/stint.js']")?.getAttribute("src") ?? "";
  const { chooseZone, freeze, pageOf, showFailure } = await import(shared);
  const thaw = freeze(form);
  addEventListener("pagehide", thaw, { once: true });
  try {
    // With this header, Stint names the next page instead of redirecting, because `fetch` would drop its fragment.
    const headers = { Accept: "text/html", "Stint-Script": "1" };
    const response = await fetch(form.action, { method: "POST", body, headers, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const next = response.redirected ? response.url : response.status === 204 && response.headers.get("Location");
    if (next) return leaveFor(new URL(next, location.href));
    const page = await pageOf(response);
    // A 404 can come from a proxy that leads to the wrong server.
    const hasFailed = response.status >= 500 || [404, 429].includes(response.status);
    if (hasFailed && !page.querySelector("[data-unsaved]")) throw new Error("", { cause: response.status });
    show(page, form.action);
    chooseZone();
    begin();
  } catch (error) {
    thaw();
    showFailure(form, error);
  }
}

/** @param {URL} next */
function leaveFor(next) {
  saved = values();
  // If only the fragment differed, the browser wouldn't load the page.
  const here = location.href;
  if (next.href.startsWith(`${here}#`)) history.replaceState(null, "", here + (location.search ? "&" : "?"));
  location.assign(next);
}

/**
 * Shows Stint's answer, such as the form with an error, in place of this page.
 *
 * @param {Document} page
 * @param {string} action where the form was sent
 */
function show(page, action) {
  // After a session has ended, such a form holds what was typed.
  for (const held of page.querySelectorAll("main form[method=post]:not([action])")) {
    held.setAttribute("action", action);
    held.setAttribute("data-unsaved", "The link isn’t saved yet. Go on without it?");
    held.setAttribute("data-edited", "");
  }
  document.title = page.title;
  document.body.className = page.body.className;
  document.body.replaceChildren(...page.body.childNodes, ...document.querySelectorAll("body > [role=status]"));
  scrollTo(0, 0);
  const first = document.querySelector("[aria-invalid=true]") ?? document.querySelector("[autofocus]");
  if (first instanceof HTMLElement) first.focus();
}

function suggestTags() {
  const tagField = document.getElementById("tags");
  if (!(tagField instanceof HTMLInputElement && tagField.list)) return;
  const list = tagField.list;
  const known = [...list.options].map((option) => option.value);
  let finished = "";
  // A suggestion replaces the field's whole text, so it must repeat the tags before the last comma.
  const suggest = () => {
    const before = tagField.value.match(/^.*,\s*/)?.[0] ?? "";
    if (before === finished) return;
    finished = before;
    const chosen = before.split(",").map((tag) => tag.trim());
    list.replaceChildren(...known.filter((tag) => !chosen.includes(tag)).map((tag) => new Option("", before + tag)));
  };
  tagField.addEventListener("input", suggest);
  suggest();
}

/** The names of the inputs for a day, its time and the stored moment, and whether a day without a time means its start or its end. */
const MOMENTS = [
  ["valid_from", "valid_time", "valid_exact", "start"],
  ["expires_at", "expires_time", "expires_exact", "end"],
  ["rule_local_from", "rule_from_time", "rule_from", "start"],
  ["rule_local_until", "rule_until_time", "rule_until", "end"],
];
/** The last moment that the server's date library can convert to a zone. The server writes later ones in UTC. */
const LAST_IN_ZONE = new Date("9999-12-30T22:00:00.999Z");

/** @param {string} name */
const inputs = (name) => [...document.getElementsByName(name)].filter((input) => input instanceof HTMLInputElement);

/**
 * The values of the inputs for a day and its time, as the server writes them.
 *
 * @param {Date} moment
 * @param {string} timeZone
 * @param {string} side
 */
function localFields(moment, timeZone, side) {
  // Swedish has the format of ISO 8601.
  const local = (/** @type {Date} */ at) => at.toLocaleString("sv", { timeZone: at > LAST_IN_ZONE ? "UTC" : timeZone }).split(" ");
  const [day, time] = local(moment);
  // The time of day doesn't show whether a day begins or ends, because some zones change their clocks at midnight.
  const [dayBeyond] = local(new Date(moment.getTime() + (side === "start" ? -1 : 1)));
  return [day, dayBeyond === day ? time.slice(0, 5) : ""];
}

/** @param {string} zone */
function showTimesIn(zone) {
  const [shown] = inputs("shown_zone");
  for (const [dayName, timeName, exactName, side] of MOMENTS) {
    for (const [at, exact] of inputs(exactName).entries()) {
      const [day, time, moment] = [inputs(dayName)[at], inputs(timeName)[at], new Date(exact.value)];
      if (Number.isNaN(moment.getTime()) || `${[day.value, time.value]}` !== `${localFields(moment, shown.value, side)}`) continue;
      [day.value, time.value] = localFields(moment, zone, side);
    }
  }
  shown.value = zone;
}

/**
 * A field's value for the heading of its group. Empty if it has none.
 *
 * @param {Element} field
 */
function describe(field) {
  if (!(field instanceof HTMLInputElement || field instanceof HTMLSelectElement || field instanceof HTMLTextAreaElement)) return "";
  const label = field.labels?.[0]?.textContent?.trim();
  if (!label || field.id === "zone") return "";
  if (field instanceof HTMLSelectElement) return field.value && (field.selectedOptions[0]?.text ?? "");
  if (field instanceof HTMLInputElement && field.type === "checkbox") return field.checked ? label : "";
  if (field.type === "password") return field.value || field.placeholder === "Unchanged" ? label : "";
  return field.value.trim() && `${label}: ${field.value}`;
}

document.addEventListener("input", ({ target }) => {
  if (target instanceof Element) target.closest(".groups > details")?.classList.add("edited");
});
document.addEventListener("change", ({ target }) => {
  if (target instanceof HTMLSelectElement && target.name === "zone") showTimesIn(target.value);
});
document.addEventListener("toggle", ({ target }) => {
  if (!(target instanceof HTMLDetailsElement && target.matches(".edited:not([open])"))) return;
  const words = [...target.querySelectorAll("input, select, textarea")].map(describe).filter(Boolean);
  target.querySelector(".values")?.replaceChildren(words.join(" · "));
}, true);
document.addEventListener("submit", (event) => {
  const form = linkForm();
  if (form && event.target === form) {
    event.preventDefault();
    if (!form.hasAttribute("aria-busy")) send(form, event.submitter);
  } else if (values() === saved || confirm(form?.dataset.unsaved)) {
    saved = values();
  } else {
    event.preventDefault();
  }
});
// The browser can't point at a wrong field that is folded away, and would silently refuse to send the form.
document.addEventListener("invalid", ({ target }) => {
  for (const fold of document.querySelectorAll("details")) if (target instanceof Node && fold.contains(target)) fold.open = true;
}, true);
addEventListener("beforeunload", (event) => {
  if (values() !== saved) event.preventDefault();
});
// "Back" shows this page as it was left.
addEventListener("pagehide", () => linkForm()?.removeAttribute("aria-busy"));
begin();

document.addEventListener("input", ({ target }) => {
  const note = document.querySelector("[data-if-longer]");
  if (!(target instanceof HTMLInputElement) || target.id !== "utm_campaign" || !note) return;
  const bytes = new TextEncoder().encode(target.value.trim()).length;
  note.toggleAttribute("hidden", bytes <= Number(note.getAttribute("data-if-longer")));
});
