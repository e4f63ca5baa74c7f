// Warns before a key is typed if the browser would drop the session's cookie. The server can't know that: behind a
// proxy with TLS, it sees plain HTTP too.
// biome-ignore-all lint/suspicious/noDocumentCookie: the Cookie Store API needs HTTPS

/**
 * Tries a cookie like the session's. Over plain HTTP, a browser drops one that is `Secure`, and one that has the name of
 * a `Secure` cookie from the HTTPS port. Most browsers make an exception for localhost.
 *
 * @param {DOMStringMap} session
 * @returns {boolean}
 */
function keepsCookie(session) {
  const probe = `${session.cookie}=probe`;
  const cookie = `${probe}; Path=${location.pathname}; SameSite=Lax${"secure" in session ? "; Secure" : ""}`;
  document.cookie = cookie;
  const isKept = document.cookie.includes(probe);
  document.cookie = `${cookie}; Max-Age=0`;
  return isKept;
}

const warning = document.getElementById("needs-https");
if (warning && location.protocol === "http:" && navigator.cookieEnabled && !keepsCookie(warning.dataset)) {
  const link = warning.querySelector("a");
  if (link) link.href = `https://${location.hostname}:${link.dataset.port}${location.pathname}${location.search}`;
  warning.querySelector("code")?.append(`ssh -L 8080:localhost:${location.port || 80} ${location.hostname}`);
  warning.hidden = false;
}
