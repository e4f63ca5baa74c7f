//! Applies the options of a link to a request: checks its password, and finds the target for this visitor.

use std::borrow::Cow;

use axum::http::request::Parts;
use axum::http::{Method, header};
use stint_model::links::link::Link;
use stint_model::links::redirect::{RedirectOptions, Visitor, forward};
use stint_model::links::target_url::TargetUrl;
use stint_model::values::timestamp::UnixMs;

use super::{CONTINUE, CONTINUE_FROM, is_confirmed, peer};
use crate::http::account;
use crate::http::context::log_fields;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::visitors::{agent, is_of_scan, named_country, origin};
use crate::http::state::Api;
use crate::problem::PageData;

/// Refuses the visitor if the link has a password, and `given` is missing or wrong.
pub(super) async fn check_password(
    api: &Api,
    request: &Parts,
    link: &Link,
    given: Option<&str>,
) -> Result<(), Problem> {
    let Some(hash) = &link.options().password_hash else {
        // A form that was opened before the link lost its password still leads to the target.
        if request.method == Method::POST && given.is_none() {
            return Err(Problem::new(ProblemKind::MethodNotAllowed, "this link has no password; follow it with GET"));
        }
        return Ok(());
    };
    let given = given.filter(|given| !given.is_empty());
    let origin = origin(&request.headers).map(str::to_owned);
    if let Some(password) = given.and_then(|given| given.parse().ok()) {
        // Checking a password is slow on purpose, and any stranger can ask for it. So this wait must not count as the
        // server being slow.
        log_fields::set_waiting_since(None);
        let _permit = api.capacity.password_checks.try_take(account::party(), 1)?;
        let client = peer(request).and_then(|peer| api.clients.single_client(peer, &request.headers));
        let is_right = match client.map(|client| api.password_tries.of(client, link.key)) {
            Some(tries) => {
                let checked = api.passwords.check_guess(account::party(), password, hash, tries).await?;
                checked.map_err(|refusal| {
                    Problem::from(refusal).with_page_data(Some(PageData::Password(origin.clone())))
                })?
            }
            None => api.passwords.check(account::party(), password, hash).await?,
        };
        if is_right {
            return Ok(());
        }
        if client.is_none() {
            api.clients.note_unlimited_password();
        }
    }
    api.link_metrics.locked.increment(1);
    let problem = match given {
        None if request.method == Method::POST => {
            Problem::new(ProblemKind::PasswordNeeded, "send the link's password as a form, in the field `password`")
        }
        None => Problem::new(ProblemKind::PasswordNeeded, "send the link's password in the header X-Link-Password"),
        Some(_) => Problem::new(ProblemKind::PasswordWrong, "this isn't the link's password").guessed(),
    };
    Err(problem.with_page_data(Some(PageData::Password(origin))))
}

/// The final target for this visitor, after applying rules and forwarding. `rest` is the path after the link's name.
/// `None` if `rest` can't be forwarded, for example because it contains `..`.
pub(super) fn destination(
    api: &Api,
    request: &Parts,
    url: &TargetUrl,
    options: &RedirectOptions,
    rest: &str,
    now: UnixMs,
) -> Option<TargetUrl> {
    with_request(request, by_rules(api, request, options, now).unwrap_or(url), options, rest)
}

/// Appends `rest` to a target, and the request's query if the link passes that on.
pub(super) fn with_request(
    request: &Parts,
    url: &TargetUrl,
    options: &RedirectOptions,
    rest: &str,
) -> Option<TargetUrl> {
    let query = if options.forward_query { request.uri.query().unwrap_or_default() } else { "" };
    if rest.is_empty() && query.is_empty() {
        return Some(url.clone());
    }
    let is_confirmed = is_confirmed(&request.uri);
    let is_from_page =
        |parameter: &str| is_confirmed && (parameter == CONTINUE || parameter.starts_with(CONTINUE_FROM));
    forward(url, rest, query.split('&').filter(|parameter| !is_from_page(parameter) && !is_of_scan(parameter)))
}

/// The query from which the statistics read the UTM parameters of a visitor who is sent to `url`. If another target
/// has no `utm_campaign`, the main target's parameters are appended as defaults: the first value of a name wins.
pub(super) fn counted_query<'a>(link: &Link, url: &'a TargetUrl) -> Cow<'a, str> {
    let has_one_target = link.options().rules.is_empty() && link.options().expired_url.is_none();
    if has_one_target || url.query().split('&').any(|it| it.starts_with("utm_campaign=")) {
        return url.query().into();
    }
    let parameters = [url, &link.content_or_blank().url].into_iter().flat_map(|url| url.query().split('&'));
    parameters.filter(|parameter| parameter.starts_with("utm_")).collect::<Vec<_>>().join("&").into()
}

fn by_rules<'a>(api: &Api, request: &Parts, options: &'a RedirectOptions, now: UnixMs) -> Option<&'a TargetUrl> {
    if options.rules.is_empty() {
        return None;
    }
    let text = |name| request.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let agent = agent(&request.headers);
    let named = named_country(api, &request.headers, peer(request)).map(|it| String::from_utf8_lossy(&it).into_owned());
    let country = named.or_else(|| api.countries.as_ref()?.find(api.clients.address(peer(request)?, &request.headers)));
    let visitor = Visitor {
        system: agent.system.unwrap_or_default(),
        device: agent.device.unwrap_or_default(),
        // Browsers send the preferred language first.
        language: text(header::ACCEPT_LANGUAGE).split([',', ';']).next().unwrap_or_default().trim(),
        country: country.as_deref().unwrap_or_default(),
        at: now,
    };
    options.rule_for(&visitor).map(|(_, rule)| &rule.url)
}
