//! Finds the triggers, indexes and foreign keys of the applied migrations that are missing or don't work.
//!
//! `pg_restore` creates them last. If it is interrupted, the database has all tables and the right version.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use sqlx::{FromRow as _, PgConnection};
use stint_model::health::warning::Warning;

use super::newest_known;
use super::renamed::{Definition, Index, indexes_of};
use crate::migrations;
use crate::postgres::connection::fetch_unless_locked;

/// How many objects of each kind a warning names.
const MAX_NAMED: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Trigger,
    Index,
    ForeignKey,
}

/// Each kind with its noun, in the singular and the plural.
const KINDS: [(Kind, &str, &str); 3] = [
    (Kind::Trigger, "trigger", "triggers"),
    (Kind::Index, "index", "indexes"),
    (Kind::ForeignKey, "foreign key", "foreign keys"),
];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Object {
    kind: Kind,
    table: String,
    /// A primary key is always `TABLE_pkey` here, even if a tool has renamed it. A foreign key has its column's name.
    name: String,
}

/// What is wrong with a database, as warnings with their cures.
#[derive(Debug, Default)]
pub(in crate::postgres) struct Faults {
    /// Those with which no node may start.
    pub(in crate::postgres) fatal: Vec<Warning>,
    pub(in crate::postgres) others: Vec<Warning>,
}

/// The objects of the newest schema, each with the version that has created it.
static EXPECTED: LazyLock<BTreeMap<Object, i64>> = LazyLock::new(|| {
    let mut expected = BTreeMap::new();
    for (version, statement) in statements() {
        for object in created_by(&statement) {
            expected.entry(object).or_insert(version);
        }
    }
    expected
});

/// The triggers and the unique indexes. Without one of them, nothing has to fail: a blocked domain would still redirect,
/// or two teams would get the same alias. Other indexes only make statements faster.
static VITAL: LazyLock<BTreeSet<Object>> = LazyLock::new(|| {
    let mut vital = BTreeSet::new();
    for (_, statement) in statements() {
        if !statement.trim_start().starts_with("CREATE INDEX") {
            vital.extend(created_by(&statement).into_iter().filter(|object| object.kind != Kind::ForeignKey));
        }
    }
    vital
});

/// The statements of all migrations, without comments, each with its version.
fn statements() -> Vec<(i64, String)> {
    let mut statements = Vec::new();
    for migration in migrations::postgres().iter() {
        let lines: Vec<_> = migration.sql.as_str().lines().filter_map(|line| line.split("--").next()).collect();
        statements.extend(lines.join("\n").split(';').map(|statement| (migration.version, statement.to_owned())));
    }
    statements
}

/// Understands only the statements that the migrations use. A test compares the result with a real database.
fn created_by(statement: &str) -> Vec<Object> {
    let object = |kind, table: &str, name: &str| Object { kind, table: table.into(), name: name.into() };
    let references = statement.lines().filter_map(referring_column);
    match statement.split_whitespace().filter(|word| *word != "UNIQUE").collect::<Vec<_>>()[..] {
        ["CREATE", kind @ ("INDEX" | "TRIGGER"), name, ref rest @ ..] => {
            let table = rest.iter().skip_while(|word| **word != "ON").nth(1);
            Vec::from_iter(
                table.map(|table| object(if kind == "INDEX" { Kind::Index } else { Kind::Trigger }, table, name)),
            )
        }
        ["CREATE", "TABLE", table, ..] => {
            let unique = statement.lines().filter_map(|line| unique_name(table, line, "UNIQUE"));
            let indexes = unique.chain([format!("{table}_pkey")]).map(|name| object(Kind::Index, table, &name));
            indexes.chain(references.map(|column| object(Kind::ForeignKey, table, column))).collect()
        }
        ["ALTER", "TABLE", table, ..] => references.map(|column| object(Kind::ForeignKey, table, column)).collect(),
        _ => Vec::new(),
    }
}

/// The name of a unique index on the columns of this `constraint`: `TABLE_a_b_key` for the line `UNIQUE (a, b)`, and
/// `TABLE_a_key` for the line `a text UNIQUE`.
fn unique_name(table: &str, line: &str, constraint: &str) -> Option<String> {
    let (column, list) = line.split_once(constraint)?;
    let columns = column.split_whitespace().next().unwrap_or_else(|| list.trim_matches([' ', '(', ')', ',']));
    Some(format!("{table}_{}_key", columns.replace(", ", "_")))
}

/// `a` for the line `a bigint REFERENCES b`, also after `ADD COLUMN`.
fn referring_column(line: &str) -> Option<&str> {
    line.split_once("REFERENCES")?.0.rsplit("COLUMN").next()?.split_whitespace().next()
}

/// All [`faults`], the fatal ones first.
pub(in crate::postgres) async fn incomplete(connection: &mut PgConnection) -> sqlx::Result<Vec<Warning>> {
    let Faults { fatal, others } = faults(connection).await?;
    Ok(fatal.into_iter().chain(others).collect())
}

/// Other triggers and indexes than Stint's are ignored. Fails with [`sqlx::Error::Database`] if the table of migrations
/// is locked or missing.
pub(in crate::postgres) async fn faults(connection: &mut PgConnection) -> sqlx::Result<Faults> {
    let (version, found) = read(connection).await?;
    // A newer release may have dropped something.
    let expected = EXPECTED.iter().filter(|(_, since)| (**since..=newest_known()).contains(&version));
    let unusable = expected.map(|(object, _)| object).filter(|object| found.get(object) != Some(&true));
    let (broken, mut missing): (Vec<_>, Vec<_>) = unusable.partition(|object| found.contains_key(object));
    let renamed = find_renamed(connection, version, &missing).await?;
    missing.retain(|object| !renamed.contains_key(object));
    let mut faults = Faults::default();
    if !missing.is_empty() {
        faults.add(
            missing.iter().any(|object| VITAL.contains(object)),
            &format!("the database lacks {}", describe(&missing, [""; 3])),
            "if a restore was interrupted, restore the dump again; to keep newer data, see \"After an interrupted \
             restore\" in docs/running/backup.md",
        );
    }
    if !renamed.is_empty() {
        let objects: Vec<_> = renamed.keys().copied().collect();
        let cures: Vec<_> = renamed.iter().map(|(object, other)| object.take_over(other)).collect();
        faults.others.push(Warning::new(
            format!(
                "a later migration may fail, because the database has {}",
                describe(&objects, ["", "renamed ", ""])
            ),
            format!("run `{}` as the owner of the tables", cures.join(" ")),
        ));
    }
    if !broken.is_empty() {
        let cures: Vec<_> = broken.iter().map(|object| object.repair()).collect();
        faults.add(
            broken.iter().any(|object| VITAL.contains(object)),
            &format!("the database has {}", describe(&broken, ["disabled ", "invalid ", ""])),
            &format!(
                "run `{}` as the owner of the tables, then see \"After an interrupted restore\" in \
                 docs/running/backup.md",
                cures.join(" ")
            ),
        );
    }
    let as_replica = "SELECT 1 WHERE current_setting('session_replication_role') = 'replica'";
    if !fetch_unless_locked(connection, as_replica).await?.is_empty() {
        faults.add(
            true,
            "session_replication_role = replica turns all triggers off",
            "reset that parameter for Stint's role and database, and restart the nodes",
        );
    }
    Ok(faults)
}

impl Faults {
    fn add(&mut self, is_fatal: bool, cause: &str, remedy: &str) {
        if is_fatal {
            self.fatal.push(Warning::urgent(format!("no node can start, because {cause}"), remedy));
        } else {
            self.others.push(Warning::urgent(format!("some features will fail, because {cause}"), remedy));
        }
    }
}

/// The missing indexes that exist under another name, each with the index that takes its place.
async fn find_renamed<'a>(
    connection: &mut PgConnection,
    version: i64,
    missing: &[&'a Object],
) -> sqlx::Result<BTreeMap<&'a Object, Index>> {
    let mut renamed = BTreeMap::new();
    let indexes: Vec<_> = missing.iter().copied().filter(|object| object.kind == Kind::Index).collect();
    if indexes.is_empty() {
        return Ok(renamed);
    }
    let tables: BTreeSet<_> = indexes.iter().map(|index| &*index.table).collect();
    let candidates = indexes_of(connection, tables).await?;
    let mut statements = statements();
    statements.retain(|(since, _)| *since <= version);
    for index in indexes {
        let Some((_, statement)) = statements.iter().rfind(|(_, it)| created_by(it).contains(index)) else { continue };
        let mut of_table = candidates.iter().filter(|candidate| candidate.table == index.table);
        if let Some(twin) = of_table.find(|candidate| index.is_defined_as(statement, &candidate.definition)) {
            renamed.insert(index, twin.clone());
        }
    }
    Ok(renamed)
}

/// The schema's version, and whether each object of Stint's tables works.
async fn read(connection: &mut PgConnection) -> sqlx::Result<(i64, BTreeMap<Object, bool>)> {
    let tables: BTreeSet<_> = EXPECTED.keys().map(|object| &*object.table).collect();
    let query = format!(
        "SELECT (SELECT coalesce(max(version), 0) FROM _sqlx_migrations), kind, of_table, name, works
         FROM unnest('{{{}}}'::text[]) AS of_table LEFT JOIN LATERAL (
             SELECT 'trigger', tgname::text, tgenabled IN ('O', 'A') FROM pg_trigger
             WHERE tgrelid = to_regclass(of_table) AND NOT tgisinternal
             UNION ALL
             SELECT 'index', CASE WHEN indisprimary THEN of_table || '_pkey' ELSE relname::text END, indisvalid
             FROM pg_index JOIN pg_class ON oid = indexrelid WHERE indrelid = to_regclass(of_table)
             UNION ALL
             SELECT 'foreign key', attname::text, true FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid
             WHERE contype = 'f' AND attnum = conkey[1] AND conrelid = to_regclass(of_table)
         ) AS objects (kind, name, works) ON true",
        Vec::from_iter(tables).join(",")
    );
    let (mut version, mut found) = (0, BTreeMap::new());
    for row in fetch_unless_locked(connection, &query).await? {
        let row = <(i64, Option<String>, String, Option<String>, Option<bool>)>::from_row(&row)?;
        version = row.0;
        if let (_, Some(kind), table, Some(name), Some(works)) = row
            && let Some((kind, ..)) = KINDS.into_iter().find(|(_, noun, _)| *noun == kind)
        {
            found.insert(Object { kind, table, name }, works);
        }
    }
    Ok((version, found))
}

/// For example, "1 disabled trigger (links.a) and 2 invalid indexes (b, c)".
fn describe(objects: &[&Object], adjectives: [&str; 3]) -> String {
    let lists = KINDS.into_iter().zip(adjectives).filter_map(|((kind, one, many), adjective)| {
        let mut names: Vec<_> = objects.iter().filter(|it| it.kind == kind).map(|it| it.label()).collect();
        let count = names.len();
        if count > MAX_NAMED {
            names.splice(MAX_NAMED.., ["…".to_owned()]);
        }
        let noun = if count == 1 { one } else { many };
        (count > 0).then(|| format!("{count} {adjective}{noun} ({})", names.join(", ")))
    });
    lists.collect::<Vec<_>>().join(" and ")
}

impl Object {
    fn label(&self) -> String {
        if self.kind == Kind::Index { self.name.clone() } else { format!("{}.{}", self.table, self.name) }
    }

    fn is_primary_key(&self) -> bool {
        self.name.ends_with("_pkey")
    }

    /// Whether this index, which `statement` creates, has that definition.
    fn is_defined_as(&self, statement: &str, definition: &Definition) -> bool {
        let as_constraint = definition.constraint_name(&self.table);
        if self.is_primary_key() {
            let expected = statement.lines().find_map(|line| unique_name(&self.table, line, "PRIMARY KEY"));
            expected.is_some() && as_constraint == expected
        } else if statement.contains("CREATE TABLE") {
            as_constraint.as_ref() == Some(&self.name)
        } else {
            Definition::of(statement) == *definition
        }
    }

    /// The SQL that turns the index `other` into this one.
    fn take_over(&self, other: &Index) -> String {
        let Self { table, name, .. } = self;
        if self.is_primary_key() {
            format!("ALTER TABLE {table} ADD CONSTRAINT {name} PRIMARY KEY {};", other.as_primary_key())
        } else {
            format!("ALTER INDEX {} RENAME TO {name};", other.name)
        }
    }

    fn repair(&self) -> String {
        let Self { kind, table, name } = self;
        if *kind == Kind::Trigger {
            format!("ALTER TABLE {table} ENABLE TRIGGER {name};")
        } else {
            format!("REINDEX INDEX {name};")
        }
    }
}

#[cfg(test)]
mod tests {
    use sqlx::Connection as _;

    use super::*;

    #[tokio::test]
    async fn every_schema_is_complete_and_nothing_that_postgres_has_is_overlooked() {
        let url = tokio::task::spawn_blocking(stint_testbed::postgres::fresh_database).await.unwrap();
        let (mut connection, migrations) = (PgConnection::connect(&url).await.unwrap(), migrations::postgres());
        for migration in migrations.iter() {
            migrations.run_to(migration.version, &mut connection).await.unwrap();
            assert_eq!(incomplete(&mut connection).await.unwrap(), [], "{}", migration.version);
        }
        let (_, found) = read(&mut connection).await.unwrap();
        assert_eq!(found.keys().collect::<Vec<_>>(), EXPECTED.keys().collect::<Vec<_>>());
        assert!(found.len() > 70);

        let unique = "SELECT count(*) FROM pg_index JOIN pg_stat_user_tables ON relid = indrelid
                      WHERE indisunique AND relname <> '_sqlx_migrations'";
        let unique: i64 = sqlx::query_scalar(unique).fetch_one(&mut connection).await.unwrap();
        assert_eq!(VITAL.iter().filter(|object| object.kind == Kind::Index).count(), usize::try_from(unique).unwrap());
    }

    #[tokio::test]
    async fn an_index_under_another_name_is_told_apart_from_a_missing_one_in_postgres() {
        let url = tokio::task::spawn_blocking(stint_testbed::postgres::fresh_database).await.unwrap();
        let mut connection = PgConnection::connect(&url).await.unwrap();
        migrations::postgres().run(&mut connection).await.unwrap();
        let indexes = EXPECTED.keys().filter(|object| object.kind == Kind::Index && !object.is_primary_key());
        for Object { name, .. } in indexes {
            fetch_unless_locked(&mut connection, &format!("ALTER INDEX {name} RENAME TO \"New\"")).await.unwrap();
            let [warning] = incomplete(&mut connection).await.unwrap().try_into().unwrap();
            let cure = warning.remedy.split('`').nth(1).unwrap_or(&warning.problem);
            assert_eq!(cure, format!("ALTER INDEX \"New\" RENAME TO {name};"));
            fetch_unless_locked(&mut connection, cure).await.unwrap();

            // No other index is mistaken for it.
            let mut transaction = connection.begin().await.unwrap();
            let hide = format!(
                "ALTER INDEX {name} RENAME TO other; UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'other'::regclass"
            );
            fetch_unless_locked(&mut transaction, &hide).await.unwrap();
            let [warning] = incomplete(&mut transaction).await.unwrap().try_into().unwrap();
            assert!(warning.problem.ends_with(&format!("lacks 1 index ({name})")), "{warning}");
            transaction.rollback().await.unwrap();
        }

        for (name, rebuilt, is_same) in [
            ("reports_by_time", "reports (reported_at) WITH (fillfactor = 80)", true),
            ("reports_by_time", "reports USING hash (reported_at)", false),
            ("click_days_by_age", "click_days (day)", false),
            ("links_on_domain_by_key", "links (domain_id, key) WITH (fillfactor = 80) WHERE domain_id > 0", true),
            ("links_on_domain_by_key", "links (domain_id, key) WHERE domain_id = 0", false),
        ] {
            let mut transaction = connection.begin().await.unwrap();
            let replace = format!("DROP INDEX {name}; CREATE INDEX rebuilt ON {rebuilt}");
            fetch_unless_locked(&mut transaction, &replace).await.unwrap();
            let [warning] = incomplete(&mut transaction).await.unwrap().try_into().unwrap();
            assert_eq!(warning.remedy.contains("RENAME"), is_same, "{rebuilt}: {warning}");
            transaction.rollback().await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_unique_index_in_place_of_a_primary_key_needs_no_restore_in_postgres() {
        let url = tokio::task::spawn_blocking(stint_testbed::postgres::fresh_database).await.unwrap();
        let mut connection = PgConnection::connect(&url).await.unwrap();
        migrations::postgres().run(&mut connection).await.unwrap();
        for Object { table, name, .. } in EXPECTED.keys().filter(|object| object.is_primary_key()) {
            let query = format!("SELECT pg_get_indexdef('{name}'::regclass)");
            let rows = fetch_unless_locked(&mut connection, &query).await.unwrap();
            let (create,) = <(String,)>::from_row(&rows[0]).unwrap();
            let mut transaction = connection.begin().await.unwrap();
            let drop = format!("ALTER TABLE {table} DROP CONSTRAINT {name} CASCADE");
            fetch_unless_locked(&mut transaction, &drop).await.unwrap();
            let advice = async |connection: &mut PgConnection| {
                let warnings = incomplete(connection).await.unwrap().into_iter();
                warnings.filter(|warning| warning.problem.contains(name)).map(|it| it.remedy).collect::<Vec<_>>()
            };

            // An index that isn't unique is no replacement.
            let plain = create.replace("UNIQUE ", "").replace(name, "plain");
            fetch_unless_locked(&mut transaction, &plain).await.unwrap();
            assert!(advice(&mut transaction).await[0].contains("restore the dump"), "{name}");

            let as_index = create.replace(name, "rebuilt");
            let as_constraint = format!("{as_index}; ALTER TABLE {table} ADD UNIQUE USING INDEX rebuilt");
            for replacement in [as_index, as_constraint] {
                let mut attempt = transaction.begin().await.unwrap();
                fetch_unless_locked(&mut attempt, &replacement).await.unwrap();
                let [remedy] = advice(&mut attempt).await.try_into().unwrap();
                assert!(remedy.contains("PRIMARY KEY"), "{name}: {remedy}");
                fetch_unless_locked(&mut attempt, remedy.split('`').nth(1).unwrap()).await.unwrap();
                assert_eq!(advice(&mut attempt).await, [""; 0]);
                attempt.rollback().await.unwrap();
            }
            transaction.rollback().await.unwrap();
        }
    }
}
