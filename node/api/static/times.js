// Shows each <time> in the visitor's time zone. Without this file, the page has it in UTC.

const pageLanguage = document.documentElement.lang;
// The visitor's region decides between "March 31" and "31 March".
const locale = navigator.languages.find((tag) => tag.split("-")[0] === pageLanguage) ?? pageLanguage;
const localTime = new Intl.DateTimeFormat(locale, {
  calendar: "gregory",
  year: "numeric",
  month: "long",
  day: "numeric",
  hour: "numeric",
  minute: "2-digit",
  timeZoneName: "short",
});
for (const time of document.querySelectorAll("time")) time.textContent = localTime.format(new Date(time.dateTime));
