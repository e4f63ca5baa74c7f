// Optional enhancements of the form of a link.
//
//   <form data-unsaved="question">   while it has edits, asks before the page is left or another form is sent
//   <form data-edited>               has such edits from the start, because the server has refused them
//   <input id="tags" list="name">    suggests the list's tags after each comma too

const linkForm = document.querySelector("form[data-unsaved]");
if (linkForm instanceof HTMLFormElement) {
  const values = () => JSON.stringify([...new FormData(linkForm)]);
  let saved = linkForm.hasAttribute("data-edited") ? "" : values();
  document.addEventListener("submit", (event) => {
    if (values() !== saved && event.target !== linkForm && !confirm(linkForm.dataset.unsaved)) event.preventDefault();
    else saved = values();
  });
  addEventListener("beforeunload", (event) => {
    if (values() !== saved) event.preventDefault();
  });
}

const tagField = document.getElementById("tags");
if (tagField instanceof HTMLInputElement && tagField.list) {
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
