// Optional enhancements. Every page works without this file.
//
//   <button data-copy="text">                  copies the text
//   <form data-inline>                         is submitted without loading the page again
//   <form method="post">                       ignores a second press, and takes no input, until the next page is there
//   <form data-opens-link>                     does so too, but for 20 seconds at most, because the target may be a download
//   <form data-busy="text">                    shows the text on the pressed button until the next page is there
//   <input type="file" data-max-size="bytes">  refuses a larger file, with the text in data-too-large
//   <select data-submit>                       submits its form when the choice changes
//   <input type="checkbox" data-tick="name">   ticks all boxes with this name in its form, which sends cleared ones as "except"
//   <div data-refresh id="name">               is loaded again every second
//   <p data-stale hidden>                      is shown there while the server doesn't answer
//   <strong data-live="address">               always shows the latest number of clicks from this stream, and #statistics follows
//   <small data-offline hidden>                is shown while that stream is broken
//   <div data-time-zone="UTC">                 is loaded again with the browser's time zone, if that is another one
//   <nav data-zone-cookie="path">              tells the pages below the path the browser's time zone
//   <nav data-team="id">                       keeps what is loaded again in this team, if another tab switches to another one
//   <select data-own-zone>                     gets the browser's time zone

// Screen readers say what appears here.
const status = document.createElement("p");
status.className = "unseen";
status.role = "status";
document.body.append(status);

const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
const cookiePath = document.querySelector("[data-zone-cookie]")?.dataset.zoneCookie;
// After a cookie was written, Chromium no longer keeps earlier pages for its Back button.
const isZoneKnown = document.cookie.split("; ").includes(`stint_zone=${zone}`);
if (zone && cookiePath && !isZoneKnown) document.cookie = `stint_zone=${zone}; Path=${cookiePath}; Max-Age=2592000; SameSite=Lax`;
export const chooseZone = () => {
  const list = document.querySelector("[data-own-zone]");
  if (zone && list && list.value !== zone) list.add(new Option(zone, zone, true, true), 0);
};
chooseZone();

const load = async (address, options) => {
  const response = await fetch(address, { headers: { Accept: "text/html" }, ...options });
  if (response.redirected) {
    // The session has ended.
    location.assign(response.url);
    return new Promise(() => {});
  }
  const page = await pageOf(response);
  if (response.status === 429 && !page.querySelector("[data-inline]")) throw new Error("too many requests", { cause: 429 });
  return page;
};

const reload = (address, options) => {
  const inTeam = new URL(address, location.href);
  const team = document.querySelector("[data-team]")?.dataset.team;
  if (team) inTeam.searchParams.set("in_team", team);
  return load(inTeam, options);
};

export const pageOf = async (response) => {
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!page.querySelector("script[src*='/static/stint.js']")) throw new Error("not Stint's page", { cause: response.status });
  return page;
};

// Stint may have done what the form asked for, so only the person can decide to send it again.
export const showFailure = (form, error) => {
  form.inert = false;
  form.querySelector("[data-failure]")?.remove();
  const failure = Object.assign(document.createElement("p"), { className: "state bad", role: "alert", tabIndex: -1 });
  const cause = error.cause ? `The server answered with the status ${error.cause}.` : "The server didn’t answer.";
  const outcome = form.dataset.unsure ?? "The link may or may not have been saved.";
  const said = error.cause === 429 ? "There were too many requests, so nothing was done. Try again later." : `${cause} ${outcome}`;
  failure.textContent = `${said} What you typed is still here.`;
  failure.dataset.failure = "";
  form.append(failure);
  failure.focus();
};

const copy = (text) => {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  // Without HTTPS, browsers only copy what is selected.
  const field = document.createElement("textarea");
  field.value = text;
  document.body.append(field);
  field.select();
  document.execCommand("copy");
  field.remove();
};

document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copy]");
  if (!button || button.dataset.copied) return;
  await copy(button.dataset.copy);
  button.dataset.copied = "yes";
  const icon = button.querySelector("use");
  const label = [...button.childNodes].find((node) => node.nodeType === Node.TEXT_NODE && node.data.trim());
  const before = [icon?.getAttribute("href"), label?.data];
  icon?.setAttribute("href", "#good");
  if (label) label.data = " Copied";
  status.textContent = "Copied";
  setTimeout(() => {
    icon?.setAttribute("href", before[0]);
    if (label) label.data = before[1];
    status.textContent = "";
    delete button.dataset.copied;
  }, 2000);
});

document.addEventListener("submit", async (event) => {
  const form = event.target;
  if (!form.matches("[data-inline]")) return;
  event.preventDefault();
  const body = new URLSearchParams(new FormData(form, event.submitter));
  form.inert = true;
  try {
    const page = await load(form.action, { method: "POST", body });
    document.title = page.title;
    document.querySelector("main").replaceWith(page.querySelector("main"));
    const changed = document.querySelector("main [aria-invalid=true]") ?? document.querySelector("main [tabindex='-1']");
    chooseZone();
    changed?.focus();
  } catch (error) {
    showFailure(form, error);
  }
});

document.addEventListener("submit", ({ target, submitter }) => {
  if (!target.dataset.busy || !submitter || submitter.textContent === target.dataset.busy) return;
  const label = submitter.textContent;
  status.textContent = submitter.textContent = target.dataset.busy;
  // "Back" shows this page as it was left.
  addEventListener("pagehide", () => submitter.replaceChildren(label), { once: true });
});

// On a fast line, the next page is there before the second half of a double click, which would then press whatever has
// moved below the pointer. So that half counts only on the element that got the first.
let clicked = null;
const ignoreStrayClick = (event) => {
  const control = event.target.closest("a, button, input, label, summary");
  // A label passes its click on to its field.
  const element = control?.control ?? control;
  if (event.detail === 1) clicked = element;
  if (event.detail !== 2 || !element || element === clicked) return;
  event.preventDefault();
  event.stopImmediatePropagation();
};
addEventListener("click", ignoreStrayClick, { capture: true });

// What is typed into a form that was sent would vanish with its page. Returns a function that frees the form again.
export const freeze = (form) => {
  const fields = [...form.elements].filter((field) => field.readOnly === false);
  const setFrozen = (isFrozen) => {
    for (const field of fields) field.readOnly = isFrozen;
    form.ariaBusy = isFrozen ? "true" : null;
  };
  setFrozen(true);
  return () => setFrozen(false);
};

// A second press would act twice, and cancel the first answer, which may have a new API key or a link's only visit.
// On the window, this runs after the listeners that ask first or send the form themselves.
addEventListener("submit", (event) => {
  const form = event.target;
  if (event.defaultPrevented || !form.matches("[method=post], [data-opens-link]")) return;
  if (form.hasAttribute("aria-busy")) return event.preventDefault();
  const allow = freeze(form);
  // The page is still there after "Back" or "Stop".
  addEventListener("pagehide", allow, { once: true });
  globalThis.navigation?.addEventListener("navigateerror", allow, { once: true });
  if (form.matches("[data-opens-link]")) setTimeout(allow, 20_000);
});

document.addEventListener("change", ({ target }) => {
  if (target.matches("[data-max-size]")) {
    const { maxSize, tooLarge } = target.dataset;
    target.setCustomValidity(target.files[0]?.size > Number(maxSize) ? tooLarge : "");
    target.reportValidity();
  }
  if (target.matches("[data-submit]")) target.form.requestSubmit();
  if (target.matches("[data-tick]")) {
    for (const box of target.form.elements) if (box.name === target.dataset.tick) box.checked = target.checked;
  }
  const all = [...(target.form?.elements ?? [])].find((box) => box.dataset.tick === target.name);
  if (!all?.checked) return;
  // With no box ticked, nobody would expect the links on other pages to be selected.
  all.checked = [...target.form.elements].some((box) => box.name === target.name && box.checked);
  all.indeterminate = all.checked && clearedBoxes(all).length > 0;
});

const clearedBoxes = (all) => [...all.form.elements].filter((box) => box.name === all.dataset.tick && !box.checked);
document.addEventListener("formdata", ({ target, formData }) => {
  const all = [...target.elements].find((box) => box.dataset.tick && box.checked);
  if (all?.indeterminate) for (const box of clearedBoxes(all)) formData.append("except", box.value);
});

// WebKit keeps pages for its Back button, even after signing out.
let hasEdits = false;
document.addEventListener("input", () => (hasEdits = true));
addEventListener("pageshow", async ({ persisted }) => {
  const signOut = document.querySelector("form[action$='/logout']");
  if (!persisted || !signOut) return;
  const answer = await fetch(new URL("ui/ids", signOut.action), { method: "HEAD", redirect: "manual" }).catch(() => null);
  if (answer?.type === "opaqueredirect" && !hasEdits) location.reload();
});

// Changes only what differs, so that the focus, selected text and open <details> stay.
const update = (shown, fresh) => {
  if (shown.nodeName !== fresh.nodeName) return shown.replaceWith(fresh);
  if (shown.nodeValue !== fresh.nodeValue) shown.nodeValue = fresh.nodeValue;
  if (shown.nodeType !== Node.ELEMENT_NODE) return;
  for (const name of shown.getAttributeNames()) if (name !== "open" && !fresh.hasAttribute(name)) shown.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  const [before, after] = [[...shown.childNodes], [...fresh.childNodes]];
  for (const [index, child] of before.entries()) {
    if (after[index]) update(child, after[index]);
    else child.remove();
  }
  shown.append(...after.slice(before.length));
};

const refresh = async () => {
  // If a form replaces these parts in the meantime, it has the newer ones.
  const parts = document.querySelectorAll("[data-refresh]");
  // The query would repeat the lookup of an ID.
  const page = await reload(location.pathname, { signal: AbortSignal.timeout(8000) }).catch(() => null);
  if (!page?.querySelector("[data-refresh]")) {
    if (parts.length > 0) status.textContent = document.title = "No answer";
    return document.querySelector("[data-stale]")?.removeAttribute("hidden");
  }
  // The page title shows the current status.
  if (document.title !== page.title) status.textContent = document.title = page.title;
  const focused = document.activeElement?.id;
  for (const part of parts) update(part, page.getElementById(part.id) ?? part);
  if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
};
const keepFresh = async () => {
  if (!document.hidden) await refresh();
  setTimeout(keepFresh, 1000);
};
if (document.querySelector("[data-refresh]")) setTimeout(keepFresh, 1000);

const loadStatistics = async () => {
  const address = new URL(location.href);
  if (zone && !address.searchParams.get("tz")) address.searchParams.set("tz", zone);
  const page = await reload(address).catch(() => null);
  for (const part of document.querySelectorAll("#statistics, #since")) update(part, page?.getElementById(part.id) ?? part);
  return Boolean(page?.getElementById("statistics"));
};

const live = document.querySelector("[data-live]");
let [areFiguresOld, isFollowing] = [false, false];
// Loads the figures at once, and then every ten seconds until they have the last click.
const followCount = async () => {
  areFiguresOld = true;
  if (isFollowing || !document.getElementById("statistics")) return;
  for (isFollowing = true; areFiguresOld; ) {
    areFiguresOld = false;
    if (!(await loadStatistics())) areFiguresOld = true;
    await new Promise((resume) => setTimeout(resume, 10_000));
  }
  isFollowing = false;
};

let [stream, retry, pause] = [null, null, 1000];
const watch = () => {
  stream?.close();
  clearTimeout(retry);
  // Browsers open only six connections to a server, so hidden tabs must not keep any.
  if (document.hidden) return;
  const offline = document.querySelector("[data-offline]");
  stream = new EventSource(live.dataset.live);
  stream.onmessage = ({ data }) => {
    const { clicks } = JSON.parse(data);
    const text = `${clicks.toLocaleString("en")} ${clicks === 1 ? "click" : "clicks"}`;
    if (text !== live.textContent) followCount();
    [live.textContent, offline.hidden, pause] = [text, true, 1000];
  };
  // After a status such as 502, a browser doesn't connect again by itself.
  stream.onerror = () => {
    stream.close();
    // Each stream ends after ten minutes, so the first error is no outage yet.
    offline.hidden = pause === 1000;
    retry = setTimeout(watch, pause);
    pause = Math.min(2 * pause, 30_000);
  };
};
if (live) {
  document.addEventListener("visibilitychange", watch);
  watch();
}

const shownZone = document.querySelector("[data-time-zone]")?.dataset.timeZone;
if (zone && shownZone && zone !== shownZone) await loadStatistics();
