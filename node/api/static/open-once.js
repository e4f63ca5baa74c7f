// Ignores a second press while a link's target loads. It would cancel the first visit, which may have been the only one.

/** After this time, the visitor can try again: the target may have been a download, or they have stopped it. */
const WAIT_MS = 20_000;

for (const form of document.querySelectorAll("main form")) {
  let timer = 0;
  const allow = () => {
    clearTimeout(timer);
    form.removeAttribute("aria-busy");
  };
  form.addEventListener("submit", (event) => {
    if (form.hasAttribute("aria-busy")) return event.preventDefault();
    form.setAttribute("aria-busy", "true");
    timer = setTimeout(allow, WAIT_MS);
  });
  // "Back" shows this page as it was left.
  addEventListener("pagehide", allow);
}
