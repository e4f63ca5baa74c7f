//! Finds or creates the namespace of the scenario `ids`, and reads its settings.
//!
//! A run uses up IDs, and a namespace can't be deleted. So a name that doesn't begin with `loadtest` is accepted only
//! for a namespace with the default settings, and never under a pattern. Snowflake IDs come from the clock, so no run can
//! use them up.

use anyhow::{Context, anyhow, bail, ensure};
use reqwest::RequestBuilder;

use super::Target;
use crate::cli::Options;
use crate::verify::ids::{IdKind, IdRules};
use crate::wire::{Api, IdForm, Reply};

/// Namespaces whose names begin with this are meant for load tests.
const PREFIX: &str = "loadtest";
/// The name under which nodes issue Snowflake IDs. It isn't a namespace that can be read or created.
const SNOWFLAKE: &str = "snowflake";

/// Makes sure that all targets can issue IDs of the namespace, and returns what is correct for them.
pub(crate) async fn prepare(api: &Api, targets: &[Target], options: &Options) -> anyhow::Result<IdRules> {
    let name = options.namespace();
    let is_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"._-".contains(&byte);
    ensure!(
        name.starts_with(|c: char| c.is_ascii_lowercase()) && name.len() <= 64 && name.bytes().all(is_name),
        "--namespace must have 1 to 64 of a-z0-9._-, and begin with a letter"
    );
    let namespace = Namespace { api, target: &targets[0], name };
    let rules = match (namespace.target.port.is_none(), name.starts_with(PREFIX)) {
        (has_http, _) if name == SNOWFLAKE => {
            if has_http {
                namespace.check_snowflake().await?;
            }
            IdRules { kind: IdKind::Snowflake, ..IdRules::default() }
        }
        (true, true) => namespace.find_or_create(options.ordered).await?,
        (true, false) if !options.ordered => namespace.only_with_defaults().await?,
        // The Redis port doesn't tell a namespace's settings.
        (false, true) => IdRules { ordered: options.ordered, ..IdRules::default() },
        _ => bail!(namespace.protected("may have real IDs")),
    };
    ensure!(rules.ordered || !options.ordered, "the namespace `{name}` isn't ordered: choose another --namespace");
    for target in targets {
        let Some(port) = &target.port else { continue };
        ensure!(
            rules.is_consecutive() || options.count.unwrap_or(1) == 1,
            "the IDs of `{name}` aren't consecutive, so the Redis port issues one at a time: use --count 1"
        );
        port.check(&target.name, name).await?;
    }
    Ok(rules)
}

/// A namespace, and the target that is asked about it.
struct Namespace<'a> {
    api: &'a Api,
    target: &'a Target,
    name: &'a str,
}

impl Namespace<'_> {
    async fn find_or_create(&self, ordered: bool) -> anyhow::Result<IdRules> {
        if let Some(rules) = self.read().await? {
            return Ok(rules);
        }
        // If a pattern matches, the first request for an ID creates the namespace with the pattern's settings.
        let drawn = self.send(self.api.draw(&self.target.base, self.name, 1, IdForm::Number)).await?;
        match drawn.status {
            200 => {}
            404 => self.create(ordered).await?,
            _ => bail!(self.unexpected("issues no IDs", &drawn)),
        }
        self.read().await?.with_context(|| format!("the namespace `{}` was created, but isn't found", self.name))
    }

    async fn check_snowflake(&self) -> anyhow::Result<()> {
        let drawn = self.send(self.api.draw(&self.target.base, self.name, 1, IdForm::Number)).await?;
        ensure!(drawn.status == 200, self.unexpected("issues no IDs", &drawn));
        Ok(())
    }

    async fn only_with_defaults(&self) -> anyhow::Result<IdRules> {
        let pattern = match self.read().await? {
            Some(rules) => rules.pattern,
            None => self.matching_pattern().await?,
        };
        if let Some(pattern) = pattern {
            bail!(self.protected(&format!("belongs to the pattern `{pattern}`")));
        }
        // The server refuses this if the namespace exists with other settings.
        self.create(false).await?;
        Ok(IdRules::default())
    }

    /// The namespace's settings, or `None` if it doesn't exist.
    async fn read(&self) -> anyhow::Result<Option<IdRules>> {
        let reply = self.send(self.api.get(&self.target.base, &format!("namespaces/{}", self.name))).await?;
        match (reply.status, serde_json::from_slice::<IdRules>(&reply.body)) {
            (200, Ok(rules)) if rules.stride > 0 => Ok(Some(rules)),
            (404, _) => Ok(None),
            _ => bail!(self.unexpected("can't be read", &reply)),
        }
    }

    async fn matching_pattern(&self) -> anyhow::Result<Option<String>> {
        let reply = self.send(self.api.get(&self.target.base, "patterns")).await?;
        // Releases without patterns answer 404.
        ensure!(matches!(reply.status, 200 | 404), self.unexpected("may belong to a pattern", &reply));
        let list: serde_json::Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        let mut patterns = list["patterns"].as_array().into_iter().flatten().filter_map(|it| it["pattern"].as_str());
        Ok(patterns.find(|pattern| self.name.starts_with(pattern.trim_end_matches('*'))).map(str::to_owned))
    }

    async fn create(&self, ordered: bool) -> anyhow::Result<()> {
        let reply = self.send(self.api.namespace(&self.target.base, self.name, ordered)).await?;
        match reply.status {
            200 | 201 => Ok(()),
            409 if !self.name.starts_with(PREFIX) => {
                bail!(self.protected(&format!("can't be used ({})", reply.problem())))
            }
            _ => bail!(self.unexpected("can't be created", &reply)),
        }
    }

    async fn send(&self, request: RequestBuilder) -> anyhow::Result<Reply> {
        let Self { name, target, .. } = self;
        let reply = Reply::to(request).await.map_err(|fault| anyhow!("{}: {fault}", target.name))?;
        ensure!(
            !matches!(reply.status, 401 | 403),
            "the scenario `ids` can't use the namespace `{name}`: {} returned {} ({}). Set --key-file or STINT_KEY to a \
             key with the scope admin, or with the scope ids if the namespace exists and begins with `{PREFIX}`",
            target.name,
            reply.status,
            reply.problem()
        );
        Ok(reply)
    }

    fn unexpected(&self, what: &str, reply: &Reply) -> String {
        let Self { name, target, .. } = self;
        format!("the namespace `{name}` {what}: {} returned {} ({})", target.name, reply.status, reply.problem())
    }

    fn protected(&self, why: &str) -> String {
        format!(
            "the namespace `{}` {why}, and a load test would use up its IDs: test a namespace with the same settings \
             whose name begins with `{PREFIX}`",
            self.name
        )
    }
}
