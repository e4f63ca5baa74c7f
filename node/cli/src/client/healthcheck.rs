//! `stint healthcheck`: a single request, for container and service managers.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;

use super::Console;
use super::http::{Answer, ApiClient, Call};
use crate::args::HealthcheckArgs;

/// The maximum number of characters of the body to print.
const SHOWN: usize = 500;

/// Runs `stint healthcheck`, which succeeds if the URL returns 200. Prints the response as one line, to stdout or
/// stderr.
pub async fn run_healthcheck(args: &HealthcheckArgs, console: &mut Console<'_>) -> ExitCode {
    match check(args.url.as_str()).await {
        Ok(answer) => {
            // If the response can't be printed, the node is healthy all the same.
            let _ = console.print(answer);
            ExitCode::SUCCESS
        }
        Err(problem) => {
            console.note(problem);
            ExitCode::FAILURE
        }
    }
}

async fn check(url: &str) -> anyhow::Result<String> {
    let answer = ApiClient::new(url, None, Duration::ZERO)?.send(&Call::get(""), Ok).await?;
    let described = describe(&answer);
    // Even a ready node may report that a dependency is down.
    if answer.status == 200 { Ok(described) } else { bail!(described) }
}

/// Formats the status and the body as one line.
fn describe(answer: &Answer) -> String {
    let body = String::from_utf8_lossy(&answer.body);
    let words = body.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("; ");
    let text: String = words.chars().filter(|c| !c.is_control()).take(SHOWN).collect();
    let colon = if text.is_empty() { "" } else { ": " };
    format!("{} answered {}{colon}{text}", answer.url, answer.status.as_u16())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use hyper::StatusCode;

    use super::*;

    #[test]
    fn the_body_is_shown_on_one_line() {
        let answer = |body| Answer {
            url: "http://a/readyz".into(),
            status: StatusCode::SERVICE_UNAVAILABLE,
            location: None,
            retry_after: None,
            body: Bytes::from_static(body),
            anonymous: true,
        };
        let line = "http://a/readyz answered 503: database: unreachable; allocator: ok";
        assert_eq!(describe(&answer(b"database: unreachable\r\n\nallocator: ok\n")), line);
        assert_eq!(describe(&answer(b"")), "http://a/readyz answered 503");
    }
}
