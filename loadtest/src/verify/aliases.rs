//! Checks aliases that several users request: exactly one user gets each alias, and it leads to that user's URL.

use std::collections::HashMap;

use super::fault::{Fault, Kind};

/// The result of one request for an alias.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AliasResult {
    /// 201: the alias leads to this URL.
    Won(String),
    /// 409: another request got the alias.
    Lost,
    /// There was no clear answer.
    Unknown,
}

/// The aliases of one run.
#[derive(Debug)]
pub(crate) struct AliasRequests {
    /// How many requests there are for each alias.
    requests_per_alias: u64,
    next: u64,
    open: HashMap<String, OpenAlias>,
}

/// One alias, and the results of its requests.
#[derive(Debug, Default)]
struct OpenAlias {
    answers: u64,
    winners: Vec<String>,
    unknown: u64,
}

/// An alias whose requests have all ended. It must lead to `url`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FinishedAlias {
    pub(crate) alias: String,
    /// The winner's URL; `None` if the winner isn't known.
    pub(crate) url: Option<String>,
}

impl AliasRequests {
    /// Plans `requests_per_alias` requests for each alias.
    pub(crate) fn new(requests_per_alias: u64) -> Self {
        Self { requests_per_alias: requests_per_alias.max(1), next: 0, open: HashMap::new() }
    }

    /// Returns the number of the alias to request next, and this request's index among the competing requests.
    pub(crate) fn next_request(&mut self) -> (u64, u64) {
        let ticket = self.next;
        self.next += 1;
        (ticket / self.requests_per_alias, ticket % self.requests_per_alias)
    }

    /// Records an answer. After the last one for an alias, returns the result.
    pub(crate) fn note(&mut self, alias: &str, result: AliasResult) -> Result<Option<FinishedAlias>, Fault> {
        let open = self.open.entry(alias.to_owned()).or_default();
        open.answers += 1;
        match result {
            AliasResult::Won(url) => open.winners.push(url),
            AliasResult::Lost => {}
            AliasResult::Unknown => open.unknown += 1,
        }
        if let [first, .., second] = &open.winners[..] {
            let detail = format!("the alias {alias} was given to two requests, for {first} and {second}");
            return Err(Fault::new(Kind::Duplicate, detail));
        }
        if open.answers < self.requests_per_alias {
            return Ok(None);
        }
        let open = self.open.remove(alias).unwrap_or_default();
        decide(alias, open).map(Some)
    }

    /// Removes and checks the aliases that didn't get all their planned requests. Call this only after the load has
    /// ended.
    pub(crate) fn take_unfinished(&mut self) -> Vec<Result<FinishedAlias, Fault>> {
        self.open.drain().map(|(alias, open)| decide(&alias, open)).collect()
    }
}

fn decide(alias: &str, open: OpenAlias) -> Result<FinishedAlias, Fault> {
    match open.winners.into_iter().next() {
        None if open.unknown == 0 => {
            Err(Fault::new(Kind::Alias, format!("none of {} requests for the alias {alias} got it", open.answers)))
        }
        url => Ok(FinishedAlias { alias: alias.to_owned(), url }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn won(url: &str) -> AliasResult {
        AliasResult::Won(url.to_owned())
    }

    #[test]
    fn the_last_answer_returns_the_winner() {
        let mut book = AliasRequests::new(3);
        assert_eq!(
            [book.next_request(), book.next_request(), book.next_request(), book.next_request()],
            [(0, 0), (0, 1), (0, 2), (1, 0)]
        );
        assert_eq!(book.note("a", AliasResult::Lost), Ok(None));
        assert_eq!(book.note("a", won("http://x/1")), Ok(None));
        let decided = FinishedAlias { alias: "a".to_owned(), url: Some("http://x/1".to_owned()) };
        assert_eq!(book.note("a", AliasResult::Lost), Ok(Some(decided)));
        assert_eq!(book.take_unfinished(), []);
    }

    #[test]
    fn two_winners_are_a_duplicate() {
        let mut book = AliasRequests::new(3);
        assert_eq!(book.note("a", won("http://x/1")), Ok(None));
        assert_eq!(book.note("a", won("http://x/2")).unwrap_err().kind, Kind::Duplicate);
    }

    #[test]
    fn an_alias_has_a_winner_unless_an_answer_was_lost() {
        let mut book = AliasRequests::new(2);
        assert_eq!(book.note("a", AliasResult::Lost), Ok(None));
        assert_eq!(book.note("a", AliasResult::Lost).unwrap_err().kind, Kind::Alias);
        assert_eq!(book.note("b", AliasResult::Lost), Ok(None));
        assert_eq!(book.note("b", AliasResult::Unknown), Ok(Some(FinishedAlias { alias: "b".to_owned(), url: None })));
        assert_eq!(book.note("c", AliasResult::Lost), Ok(None));
        assert_eq!(book.take_unfinished().pop().unwrap().unwrap_err().kind, Kind::Alias);
    }
}
