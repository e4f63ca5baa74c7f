//! Answers to forms that `link-form.js` sends, instead of the browser.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;

/// Gives the script the `Location` of a redirect. `fetch` would follow the redirect itself, and hide its fragment.
pub(crate) async fn name_next_page(request: Request, next: Next) -> Response {
    let is_scripted = request.headers().contains_key("stint-script");
    let mut response = next.run(request).await;
    if is_scripted && response.status() == StatusCode::SEE_OTHER {
        *response.status_mut() = StatusCode::NO_CONTENT;
    }
    response
}
