//! Finds the configuration's errors and warnings for each role. For example, there is a warning for a setting that the
//! role doesn't use.

use crate::Role;
use crate::declarations::{Declaration, Process, declarations};
use crate::error::ConfigError;
use crate::layers::leaves;
use crate::load::Loaded;
use crate::source::Source;

impl Loaded {
    /// Checks that the role can run with this configuration.
    ///
    /// # Errors
    /// Every problem, in one line each, with the setting and its source.
    pub fn check(&self, role: Role) -> Result<(), ConfigError> {
        match role {
            Role::Dev => self.check_dev(),
            Role::Serve => self.check_serve(),
            Role::Allocator => self.check_allocator(false),
        }
    }

    /// The warnings for this role and configuration, one line each.
    pub fn warnings(&self, role: Role) -> Vec<String> {
        let mut warnings = self.unused(role);
        warnings.extend(self.config.trace.warning());
        warnings.extend(self.https_warning(role));
        match role {
            Role::Dev => {}
            Role::Serve => warnings.extend(self.serve_warnings()),
            Role::Allocator => warnings.extend(self.allocator_warnings()),
        }
        warnings
    }

    /// A warning for each setting that the user has changed, but that has no effect in this role.
    fn unused(&self, role: Role) -> Vec<String> {
        let processes: &[Process] = match role {
            Role::Dev => &[Process::Dev],
            // Also with `--ids-only`: such a node often shares its settings with shorteners, as in Compose.
            Role::Serve => &[Process::Serve],
            Role::Allocator if self.config.cluster.serve_ids => &[Process::Allocator, Process::Ids],
            Role::Allocator => &[Process::Allocator],
        };
        let values = leaves(&self.table());
        let is_changed = |setting: &Declaration| {
            let is_given = self.source(&setting.key).is_some_and(|source| *source != Source::Role);
            let is_default =
                values.iter().any(|(key, value)| *key == setting.key && value.to_string() == setting.default);
            is_given && !is_default
        };
        let mut warnings = Vec::new();
        for setting in declarations() {
            let is_used = processes.iter().any(|process| setting.is_used_by(*process));
            if !is_used && is_changed(&setting) {
                warnings
                    .push(self.problem(&setting.key, format_args!("`{}` doesn't use this setting", role.command())));
            }
        }
        warnings.sort_unstable();
        warnings
    }
}
