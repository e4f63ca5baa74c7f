// Optional enhancements. Every page works without this file.
//
//   <button data-copy="text">                  copies the text
//   <form data-inline>                         is submitted without loading the page again
//   <form data-busy="text">                    shows the text on the pressed button until the next page is there
//   <input type="file" data-max-size="bytes">  refuses a larger file, with the text in data-too-large
//   <select data-submit>                       submits its form when the choice changes
//   <input type="checkbox" data-tick="name">   ticks all boxes with this name in its form
//   <div data-refresh="10">                    is loaded again every 10 seconds
//   <p data-stale hidden>                      is shown there while the server doesn't answer
//   <strong data-live="address">               always shows the latest number of clicks from this stream
//   <div data-time-zone="UTC">                 is loaded again with the browser's time zone, if that is another one

// Screen readers say what appears here.
const status = document.createElement("p");
status.className = "unseen";
status.role = "status";
document.body.append(status);

const load = async (address, options) => {
  const response = await fetch(address, { headers: { Accept: "text/html" }, ...options });
  if (response.redirected) {
    // The session has ended.
    location.assign(response.url);
    return new Promise(() => {});
  }
  return new DOMParser().parseFromString(await response.text(), "text/html");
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
    changed?.focus();
  } catch {
    // The browser shows what is wrong.
    form.submit();
  }
});

document.addEventListener("submit", ({ target, submitter }) => {
  if (!target.dataset.busy || !submitter || submitter.textContent === target.dataset.busy) return;
  const label = submitter.textContent;
  status.textContent = submitter.textContent = target.dataset.busy;
  // "Back" shows this page as it was left.
  addEventListener("pagehide", () => submitter.replaceChildren(label), { once: true });
});

document.addEventListener("change", ({ target }) => {
  if (target.matches("[data-max-size]")) {
    const { maxSize, tooLarge } = target.dataset;
    target.setCustomValidity(target.files[0]?.size > Number(maxSize) ? tooLarge : "");
    target.reportValidity();
  }
  if (target.matches("[data-submit]")) target.form.requestSubmit();
  if (target.matches("[data-tick]")) {
    for (const box of target.form.querySelectorAll(`input[name="${target.dataset.tick}"]`)) box.checked = target.checked;
  }
});

const refresh = async () => {
  if (document.hidden) return;
  const page = await load(location.href, { signal: AbortSignal.timeout(8000) }).catch(() => null);
  const fresh = page?.querySelector("[data-refresh]");
  if (!fresh) {
    document.querySelector("[data-stale]")?.removeAttribute("hidden");
    return;
  }
  // The page title shows the current status.
  if (document.title !== page.title) status.textContent = document.title = page.title;
  const focused = document.activeElement?.id;
  document.querySelector("[data-refresh]").replaceWith(fresh);
  if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
};
const seconds = document.querySelector("[data-refresh]")?.dataset.refresh;
if (seconds) setInterval(refresh, seconds * 1000);

const live = document.querySelector("[data-live]");
let stream;
const watch = () => {
  stream?.close();
  // Browsers open only six connections to a server, so hidden tabs must not keep any.
  if (document.hidden) return;
  stream = new EventSource(live.dataset.live);
  stream.onmessage = ({ data }) => {
    const { clicks } = JSON.parse(data);
    live.textContent = `${clicks.toLocaleString("en")} ${clicks === 1 ? "click" : "clicks"}`;
  };
};
if (live) {
  document.addEventListener("visibilitychange", watch);
  watch();
}

const statistics = document.querySelector("[data-time-zone]");
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
if (statistics && zone && zone !== statistics.dataset.timeZone) {
  const address = new URL(location.href);
  address.searchParams.set("tz", zone);
  const page = await load(address).catch(() => null);
  const local = page?.querySelector("[data-time-zone]");
  if (local) statistics.replaceWith(local);
}
