//! The command line with which the tests and the chaos run start an allocator.

use std::fmt::Display;
use std::path::Path;

/// One allocator's place in its group.
#[derive(Debug)]
pub struct Member<'a> {
    pub node_id: u64,
    pub listen: &'a str,
    pub admin_listen: &'a str,
    pub data: &'a Path,
    /// The value of [`peers`], if it founds the group.
    pub peers: Option<String>,
}

impl Member<'_> {
    /// The program's arguments. `flags` come last, and replace those of the same name.
    pub fn arguments(self, flags: &[&str]) -> Vec<String> {
        let own = [
            ("--admin-listen", self.admin_listen.to_owned()),
            ("--node-id", self.node_id.to_string()),
            ("--listen", self.listen.to_owned()),
            ("--data-dir", self.data.display().to_string()),
        ];
        let mut arguments = vec!["allocator".to_owned()];
        for (name, value) in own.into_iter().chain(self.peers.map(|peers| ("--peers", peers))) {
            if !flags.contains(&name) {
                arguments.extend([name.to_owned(), value]);
            }
        }
        arguments.extend(flags.iter().map(|flag| (*flag).to_owned()));
        arguments
    }
}

/// The value of `--peers` for these numbers and addresses.
pub fn peers(members: impl Iterator<Item = (u64, impl Display)>) -> String {
    members.map(|(node_id, address)| format!("{node_id}={address}")).collect::<Vec<_>>().join(",")
}
