//! The migrations of both databases, from `node/storage/migrations/`.
//!
//! A database records the checksum of each migration's file, and is refused if the file has changed since. So that
//! comments can still be corrected, a file can state its original checksum in its last line.

use sqlx::migrate::{Migration, Migrator};

/// Begins the line with the original checksum, a SHA-384 in hexadecimal digits.
const ORIGINAL_CHECKSUM: &str = "-- original checksum: ";

pub fn postgres() -> Migrator {
    with_original_checksums(&sqlx_macros::migrate!("migrations/postgres"))
}

pub fn sqlite() -> Migrator {
    with_original_checksums(&sqlx_macros::migrate!("migrations/sqlite"))
}

fn with_original_checksums(files: &Migrator) -> Migrator {
    let migrations = files.iter().cloned().map(|file| match original_checksum(file.sql.as_str()) {
        Some(checksum) => Migration { checksum: checksum.into(), ..file },
        None => file,
    });
    Migrator::with_migrations(migrations.collect())
}

fn original_checksum(sql: &str) -> Option<Vec<u8>> {
    hex::decode(sql.lines().last()?.strip_prefix(ORIGINAL_CHECKSUM)?).ok()
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    /// The start of the checksum that databases record, and of a hash of the SQL without comments and spacing.
    fn fingerprint(migration: &Migration) -> String {
        let code = migration.sql.as_str().lines().map(|line| line.split_once("--").map_or(line, |(code, _)| code));
        let words: Vec<&str> = code.flat_map(str::split_whitespace).collect();
        let hash = Sha256::digest(words.join(" "));
        format!("{} {} {}", migration.version, hex::encode(&migration.checksum[..8]), hex::encode(&hash[..8]))
    }

    /// Add the values of a new migration here, but never change existing ones. See `docs/contributing/add-a-field.md`.
    #[test]
    fn existing_migrations_keep_their_checksums_and_statements() {
        let in_postgres = [
            "1 4137ce08f77521d8 e34ec0f1f6f2a4fd",
            "2 2ada9d7445fd2a2e fe9c551b917efd11",
            "4 65860d6ecaec09bd f33f2c0e3582c92a",
            "5 a160cfeec2c081d4 7db0e9e340cb1173",
            "6 a8c3079b8889017c 68545e340ba47ef6",
            "7 9860ef022b13207e 34a775414169d0d0",
            "8 eec24610e2c99825 129b3f40f645f22e",
            "9 94b511c03aa6f2bf f0acf3b965aed7a3",
            "10 1a6ebe0ce953b189 5dd0aeb27f421147",
            "11 0703bab1f4574303 9ff5834b47d65950",
            "12 7ca6187ea30426b0 746166a23139aec0",
            "13 3574fc90de1a02b4 3843e956de194287",
            "14 7effc041537882b9 bbe445fee038be81",
            "15 0b085c25cdb6df41 3b4aa2cbacedfc96",
            "16 ec03c76b5c4fdbc4 bfcbb48450cfa15e",
            "17 c5ab19e05dfc318a 1ee590707cc0678a",
            "18 f3e0918f76122133 a45a036eb358041f",
            "19 8c2c61d6d891fa45 d8c9d764ab0e215a",
            "20 d14deb5cfce04af5 df84bfa2a2729874",
            "21 77fc2d087594ffc6 e28b27e1c21c778b",
            "22 e87a449f1518f75d cd56b0b441d7f6bb",
            "23 aa11e7a0c2a673de ca109eb790b9a63f",
        ];
        let in_sqlite = [
            "1 cf69946e1fca237b 3205e0ceb4697b4b",
            "2 6a6d079f4589e502 6417c0165933ea36",
            "4 5cc9b878886232c4 b8b95b58a07fb2b3",
            "5 d2314a0541b3ae46 38537625490afbc8",
            "6 54afcd43409a8d61 0295ae0078a8d568",
            "7 fbcd6e5f095e521f 673f3246c2cf2729",
            "8 30f10501c1b33133 251f3d1d550ad7a5",
            "9 b344ef0a961b20ae cba05bf05767a34d",
            "10 edf81b3979b85eba 8d848fe6d6ccc058",
            "11 dd8acf914b746399 0e9a5911eeddf7ca",
            "12 4abfd274a807e1c5 fa340d479bb1c745",
            "13 361a201e51128b60 6cce81bbdf7eb75f",
            "14 0d3007c9e62d824b 2b74665c3237f870",
            "15 3fae75bb2d9c66a5 787067647521821b",
            "16 571b2189586a1af5 5147716de37434bd",
            "17 4e385f8f564284fb f5f5274a94f3a8f7",
            "18 bfb90d9f0ecb89d9 49c5735c646e4490",
            "19 22f821fd7bcb9778 3762fef8ffc3aa4a",
            "20 ef008fb5f22aabbd 9a8a53663965dcde",
            "21 24432410950b34e1 168985c17d64c127",
            "22 d76b0a9f32d45c51 c9803fea73985aee",
            "23 abd142c2e3dde67c de81961cf0a1c404",
        ];
        for (migrations, expected) in [(postgres(), in_postgres), (sqlite(), in_sqlite)] {
            assert_eq!(migrations.iter().map(fingerprint).collect::<Vec<_>>(), expected);
        }
    }
}
