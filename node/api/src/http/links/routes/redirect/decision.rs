//! Decides whether a link redirects at once, needs further checks, or is refused. It looks only at the link, the time
//! and the blocked domains, and does no I/O. So the shortcut for links in memory and the full route can share it.
//!
//! **Invariant: after [`Decision::Redirect`], no caller checks anything else about the link.** So a rule that is added
//! here applies to every visit, wherever the link was found.

use axum::http::HeaderMap;
use stint_model::links::link::{Link, LinkState};
use stint_model::links::target_url::TargetUrl;
use stint_model::values::timestamp::UnixMs;

use crate::http::error::ProblemKind;
use crate::http::extract::visitors::is_prefetch;

/// Proof that a request has passed the checks that need no link, such as the refusal of prefetches. They run before the
/// lookup: a refused request escapes the rate limit on guessing codes, so it must not reveal whether the link exists.
#[derive(Clone, Copy)]
pub(super) struct Screened(());

/// What a request wants from a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wish {
    /// Only the redirect: it is a GET or HEAD of the link's name.
    Redirect,
    /// The request asks for a preview, has a path after the link's name, or submits a password form.
    More,
}

/// What happens with a request for a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision<'a> {
    /// Redirect to this target. The browser may store the response.
    Redirect(&'a TargetUrl),
    /// The link leads to this target, but its options, its visit limit or [`Wish::More`] can change the response.
    Depends(&'a TargetUrl),
    /// The link leads to a blocked domain.
    Blocked,
    /// The link is deleted, disabled, expired or not active yet.
    Closed,
}

impl Screened {
    /// Refuses prefetches of redirects. If the path ends with `+`, `previewed` is the path without the `+`.
    #[inline]
    pub(super) fn new(headers: &HeaderMap, previewed: Option<&str>) -> Result<Self, ProblemKind> {
        // Previews may be prefetched. But in `/wiki/C++`, the plus may be part of a forwarded path.
        if is_prefetch(headers) && previewed.is_none_or(|name| name.contains('/')) {
            return Err(ProblemKind::PrefetchRefused);
        }
        Ok(Self(()))
    }
}

/// Decides about a request for `link` at the time `now`.
///
/// The link may have been cached for an hour. Its start, its expiry and the blocked domains are checked here at each
/// visit, because they take effect without a change of the link, which would remove it from the caches.
#[inline]
pub(super) fn decide(
    _: Screened,
    wish: Wish,
    link: &Link,
    now: UnixMs,
    is_blocked: impl Fn(&Link) -> bool,
) -> Decision<'_> {
    match link.state_at(now) {
        LinkState::Deleted | LinkState::Disabled(_) | LinkState::Expired(_) | LinkState::Scheduled(_) => {
            Decision::Closed
        }
        LinkState::Live(_) | LinkState::Limited(_) if is_blocked(link) => Decision::Blocked,
        LinkState::Live(url)
            if wish == Wish::Redirect && link.content.as_ref().is_some_and(|it| it.options.is_empty()) =>
        {
            Decision::Redirect(url)
        }
        LinkState::Live(url) | LinkState::Limited(url) => Decision::Depends(url),
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;
    use stint_idgen::Key;
    use stint_model::access::OwnerId;
    use stint_model::links::link::LinkContent;
    use stint_model::links::redirect::sparse::Sparse;
    use stint_model::links::short_domain::Place;

    use super::*;

    fn link(content: Option<LinkContent>) -> Link {
        let (key, owner, naming) = (Key::new(1).unwrap(), OwnerId(1), Sparse::default());
        Link { key, alias: None, owner, version: 1, created_at: UnixMs::MAX, content, naming, place: Place::default() }
    }

    #[test]
    fn only_a_live_link_without_limit_and_options_redirects_at_once() {
        let (all, at) = (LinkContent::example(), |ms| UnixMs::new(ms).unwrap());
        let (url, plain) = (&all.url, || LinkContent::new(all.url.clone()));
        let mut scheduled = plain();
        scheduled.options.update(|options| options.valid_from = Some(at(11)));
        for (content, expected) in [
            (Some(plain()), Decision::Redirect(url)),
            (
                Some(LinkContent { title: all.title.clone(), expires_at: Some(at(11)), ..plain() }),
                Decision::Redirect(url),
            ),
            (Some(LinkContent { limit: all.limit, ..plain() }), Decision::Depends(url)),
            (Some(LinkContent { options: all.options.clone(), ..plain() }), Decision::Depends(url)),
            (Some(LinkContent { expires_at: Some(at(10)), ..plain() }), Decision::Closed),
            (Some(LinkContent { disabled: all.disabled.clone(), ..plain() }), Decision::Closed),
            (Some(scheduled), Decision::Closed),
            (None, Decision::Closed),
        ] {
            let link = link(content);
            let decided = |wish, is_blocked| decide(Screened(()), wish, &link, at(10), |_| is_blocked);
            let unless_closed = |decision| if expected == Decision::Closed { expected } else { decision };
            assert_eq!(decided(Wish::Redirect, false), expected, "{link:?}");
            assert_eq!(decided(Wish::More, false), unless_closed(Decision::Depends(url)), "{link:?}");
            for wish in [Wish::Redirect, Wish::More] {
                assert_eq!(decided(wish, true), unless_closed(Decision::Blocked), "{link:?}");
            }
        }
    }

    #[test]
    fn a_prefetch_is_refused_unless_it_is_certainly_a_preview() {
        let mut headers = HeaderMap::new();
        assert!(Screened::new(&headers, None).is_ok());
        headers.insert("sec-purpose", HeaderValue::from_static("prefetch"));
        let refusals = [None, Some("wiki/C+"), Some("wiki")].map(|previewed| Screened::new(&headers, previewed).err());
        assert_eq!(refusals, [Some(ProblemKind::PrefetchRefused), Some(ProblemKind::PrefetchRefused), None]);
    }
}
