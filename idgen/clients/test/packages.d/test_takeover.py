"""The manual's steps to move a table in Postgres to Stint's IDs, and back, work while the old code writes to it.

The manual's upserts run here too, because they need Postgres.
"""
from __future__ import annotations

import contextlib
import functools
import importlib.util
import json
import os
import re
import subprocess
import threading
import unittest
import urllib.request
from collections.abc import Callable, Iterator

import psycopg
import services
import test_orms
from project import FIRST_ID, HERE, ROOT, block

# The clients' tests have another module with the name `servers`.
SPEC = importlib.util.spec_from_file_location("bench_servers", ROOT / "loadtest/bench/servers.py")
bench_servers = importlib.util.module_from_spec(SPEC)
SPEC.loader.exec_module(bench_servers)

SERVER = contextlib.ExitStack()
PORT = 0
WITHOUT_HOOK = ("insert-map", "insert-without-hooks", "insert-selected", "insert-omitting")
OLD_MODEL = """
from django.db import models

class Order(models.Model):
    id = models.{field}(primary_key=True)
    item = models.CharField(max_length=100)
"""
SQLALCHEMY_UPSERT = """
from sqlalchemy import create_engine
from sqlalchemy.dialects.postgresql import insert
from models import Order

stmt = insert(Order).values(item="tea")
with create_engine("{url}").begin() as connection:
    connection.execute(stmt.on_conflict_do_update(index_elements=["item"], set_={columns}))
"""


def setUpModule() -> None:
    global PORT
    unittest.addModuleCleanup(SERVER.close)
    work = SERVER.enter_context(bench_servers.work_directory())
    PORT = SERVER.enter_context(bench_servers.Postgres(work)).port


def statement(containing: str) -> str:
    """Returns the one piece of code in the text of docs/ids/move-to-stint.md that contains this text."""
    page = (ROOT / "docs/ids/move-to-stint.md").read_text()
    [found] = re.findall(rf"`([^`\n]*{re.escape(containing)}[^`\n]*)`", page)
    return str(found)


def floor() -> int:
    url, key = os.environ["STINT_SERVERS"] + "/api/v1/namespaces/orders", {"X-Api-Key": os.environ["STINT_KEY"]}
    with urllib.request.urlopen(urllib.request.Request(url, headers=key), timeout=30) as response:
        return int(json.load(response)["floor"])


class Takeover(test_orms.Recipe):
    table, sequence = "orders", "orders_id_seq"
    new_rows = 501  # that the new code inserts each time
    cached_ids = 0  # that the old code may have taken from the sequence in advance

    def setUp(self) -> None:
        super().setUp()
        self.url = f"postgresql://postgres@127.0.0.1:{PORT}/postgres"
        self.database = self.enterContext(psycopg.connect(self.url, autocommit=True))
        self.database.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")

    def sql(self, text: str) -> None:
        text = text.replace("orders_id_seq", self.sequence)
        self.database.execute(text.replace("TABLE orders", f"TABLE {self.table}"))

    def insert_as_old_code(self) -> int:
        with psycopg.connect(self.url, autocommit=True) as database:
            [(number,)] = database.execute(f"INSERT INTO {self.table} (item) VALUES ('old') RETURNING id")
            return int(number)

    def id_after_upsert(self, upsert: Callable[[], object]) -> int:
        """Runs an upsert of the item `tea`, whose row has the ID 7. Returns the ID of the updated row."""
        self.database.execute(f"""
            CREATE UNIQUE INDEX IF NOT EXISTS one_of_each ON {self.table} (item);
            DELETE FROM {self.table};
            INSERT INTO {self.table} (id, item) VALUES (7, 'tea')""")
        row = f"SELECT id, xmin FROM {self.table}"
        [(_, inserted_by)] = self.database.execute(row)
        upsert()
        [(number, updated_by)] = self.database.execute(row)
        self.assertNotEqual(updated_by, inserted_by, "the row was not updated")
        return int(number)

    @contextlib.contextmanager
    def old_code_writes(self) -> Iterator[list[int]]:
        """Inserts rows without an ID before, during and after the block. Yields their IDs."""
        ids, failures, done = [self.insert_as_old_code()], [], threading.Event()

        def write() -> None:
            while not done.wait(0.05):
                try:
                    ids.append(self.insert_as_old_code())
                except psycopg.Error as error:
                    failures.append(str(error))

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield ids
        finally:
            done.set()
            writer.join()
        self.assertEqual(failures[:1], [])
        ids.append(self.insert_as_old_code())

    def move_and_go_back(
        self, prepare: Callable[[], None], new_code: Callable[[], None], revert: Callable[[], None]
    ) -> None:
        with self.old_code_writes() as old:
            prepare()
            new_code()
        self.assertLess(max(old), FIRST_ID)
        self.sql(statement("setval(seqrelid, seqmax)"))
        with self.assertRaises(psycopg.errors.SequenceGeneratorLimitExceeded):
            for _ in range(self.cached_ids + 1):
                self.insert_as_old_code()
        new_code()

        start = floor() + 1_000_000_000
        go_back = statement("setval(seqrelid, 2005001001)").replace("2005001001", str(start))
        self.sql(go_back)
        with self.old_code_writes() as old:
            new_code()
            self.sql(go_back)
            revert()
        self.assertGreaterEqual(min(old), start)
        of_stint = f"SELECT count(*) FROM {self.table} WHERE item <> 'old' AND id BETWEEN {FIRST_ID} AND {start}"
        self.assertEqual(self.database.execute(of_stint).fetchall(), [(3 * self.new_rows,)])


class GoBackTwice(Takeover):
    """Each command raises the old counter to 2005001001, and a second run leaves it where it has got to since."""

    def check(self, go_back: Callable[[], object], draw: Callable[[], int]) -> None:
        ids = []
        for _ in range(2):
            go_back()
            ids += [draw(), draw()]
        self.assertEqual(ids, list(range(2005001002, 2005001006)))

    def test_a_sequence_that_was_never_set_to_its_maximum(self) -> None:
        self.sql("CREATE TABLE orders (id bigserial PRIMARY KEY, item text)")
        self.check(lambda: self.sql(statement("setval(seqrelid, 2005001001)")), self.insert_as_old_code)

    def check_table(self, table: str, key: str, counter: str, name: str) -> None:
        self.sql(f"CREATE TABLE {table} ({key} text, {counter} bigint); INSERT INTO {table} VALUES ('{name}', 5)")
        draw = f"UPDATE {table} SET {counter} = {counter} + 1 RETURNING {counter}"
        self.check(lambda: self.sql(statement(f"UPDATE {table}")), lambda: self.database.execute(draw).fetchone()[0])

    def test_the_tables_of_leaf_and_cosid(self) -> None:
        self.check_table("leaf_alloc", "biz_tag", "max_id", "orders")
        self.check_table("cosid", "name", "last_max_id", "shop.orders")

    def test_redis_with_and_without_the_old_key(self) -> None:
        port = self.enterContext(bench_servers.Redis(self.enterContext(bench_servers.work_directory()))).port

        def redis(command: str) -> str:
            return self.project.run(f'redis-cli -p {port} <<<"$1"', command)

        for before in ("SET orders:id 5", "DEL orders:id"):
            redis(before)
            self.check(lambda: redis(statement("EVAL")), lambda: int(redis("INCR orders:id")))


class Django(Takeover):
    table, sequence = "shop_order", "shop_order_id_seq"

    def migrate(self, model: str) -> None:
        self.project.write("shop/models.py", model)
        self.project.run("unset STINT_KEY STINT_SERVERS\n" + test_orms.MIGRATE + test_orms.NO_CHANGES)

    def setUp(self) -> None:
        super().setUp()
        postgres = f'"django.db.backends.postgresql", "NAME": "postgres", "USER": "postgres", "PORT": {PORT}, '
        manage = re.sub(r'"django.db.backends.sqlite3".*', postgres + '"HOST": "127.0.0.1"}},', test_orms.MANAGE)
        self.project.write("manage.py", manage)

    def take_over(self, field: str) -> None:
        self.migrate(OLD_MODEL.format(field=field))
        self.move_and_go_back(
            lambda: self.migrate(test_orms.EXISTING_TABLE),
            lambda: self.python("import manage\n" + block("ids/orms.md", "bulk_create")),
            lambda: self.migrate(OLD_MODEL.format(field="BigAutoField")),
        )

    def test_a_table_with_64_bits(self) -> None:
        self.take_over("BigAutoField")

    def test_a_table_with_32_bits(self) -> None:
        self.take_over("AutoField")

    def test_upserts_keep_the_id_and_refuse_to_update_it(self) -> None:
        def run(call: str) -> None:
            self.python(f"import manage\nfrom shop.models import Order\nOrder.objects.{call}")

        bulk = "bulk_create([Order(item='tea')], update_conflicts=True, unique_fields=['item'], update_fields={})"
        for model in (test_orms.NEW_TABLE, test_orms.EXISTING_TABLE):
            self.migrate(model)
            for call in (bulk.format(["item"]), "update_or_create(item='tea', defaults={'item': 'tea'})"):
                self.assertEqual(self.id_after_upsert(functools.partial(run, call)), 7, call)
            with self.assertRaisesRegex(AssertionError, "cannot be used with primary keys in update_fields"):
                run(bulk.format(["id", "item"]))
            with self.assertRaisesRegex(AssertionError, "IntegrityError"):
                run("update_or_create(item='tea', defaults={'id': 8})")


class SQLAlchemy(Takeover):
    new_rows = 502

    def take_over(self, column: str, *steps: str) -> None:
        def prepare() -> None:
            for step in steps:
                self.sql(statement(step))

        self.sql(f"CREATE TABLE orders (id {column} PRIMARY KEY, item varchar(100) NOT NULL)")
        self.project.write("models.py", block("ids/orms.md", "# models.py"))
        url = self.url.replace("postgresql", "postgresql+psycopg")
        new_code = block("ids/orms.md", "import Session").replace("sqlite:///shop.db", url)
        new_code += block("ids/orms.md", "import AsyncSession").replace("sqlite+aiosqlite:///shop.db", url)
        self.move_and_go_back(prepare, lambda: self.python(new_code), lambda: None)

    def test_a_serial_column_with_32_bits(self) -> None:
        self.take_over("serial", "TYPE bigint", "AS bigint")

    def test_a_column_that_is_always_generated(self) -> None:
        self.take_over("int GENERATED ALWAYS AS IDENTITY", "TYPE bigint", "AS bigint", "SET GENERATED BY DEFAULT")

    def test_an_upsert_replaces_the_id_if_it_sets_all_columns(self) -> None:
        def id_after(columns: str) -> int:
            url = self.url.replace("postgresql", "postgresql+psycopg")
            return self.id_after_upsert(lambda: self.python(SQLALCHEMY_UPSERT.format(url=url, columns=columns)))

        self.sql("CREATE TABLE orders (id bigint PRIMARY KEY, item varchar(100) NOT NULL)")
        self.project.write("models.py", block("ids/orms.md", "# models.py"))
        self.assertGreaterEqual(id_after("stmt.excluded"), FIRST_ID)
        self.assertEqual(id_after("{'item': stmt.excluded.item}"), 7)

        self.sql(block("ids/orms.md", "CREATE TRIGGER"))
        with self.assertRaisesRegex(AssertionError, "orders may not get the ID"):
            id_after("stmt.excluded")
        self.assertEqual(id_after("{'item': stmt.excluded.item}"), 7)

    def test_the_triggers_refuse_an_unset_or_changed_id_and_let_a_move_work(self) -> None:
        self.sql("CREATE TABLE orders (id bigserial PRIMARY KEY, item text)")
        self.sql(block("ids/orms.md", "CREATE TRIGGER"))
        self.assertEqual(self.insert_as_old_code(), 1)
        self.sql(f"INSERT INTO orders VALUES ({FIRST_ID}, 'new'); UPDATE orders SET id = id, item = 'paid'")
        # Like Hibernate's `StatelessSession.upsert` of a new object.
        merge = "MERGE INTO orders USING (VALUES (0)) AS new (id) ON orders.id = new.id WHEN NOT MATCHED THEN"
        harmful = [f"{merge} INSERT VALUES (new.id)", "INSERT INTO orders VALUES (-1)", "UPDATE orders SET id = id + 1"]
        for text in harmful:
            self.assertRaises(psycopg.errors.CheckViolation, self.sql, text)


class ServiceTakeover(Takeover):
    """Both the old and the new code are services with the real ORM, and both run its migration."""

    def start(self, command: list[str], old_model: str, new_model: str) -> None:
        self.old = self.enterContext(services.Service(command, old_model, PORT))
        self.new = self.enterContext(services.Service(command, new_model, PORT))

    def insert_as_old_code(self) -> int:
        self.old.run("insert", "old")
        [(number,)] = self.database.execute(f"SELECT max(id) FROM {self.table} WHERE item = 'old'")
        return int(number)

    def take_over(self) -> None:
        def deploy() -> None:
            self.new.run("migrate")
            self.new.run("insert", "tea")
            self.new.run("insert", "cup", 500)

        self.old.run("migrate")
        self.move_and_go_back(lambda: None, deploy, lambda: self.old.run("migrate"))

    def take_over_32_bits(self) -> None:
        """Also shows what the manual says about prepared statements."""
        self.sql("CREATE TABLE orders (id serial PRIMARY KEY, item text)")
        for _ in range(10):  # JDBC prepares a statement at its fifth use.
            self.insert_as_old_code()
        self.sql(statement("TYPE bigint"))
        self.sql(statement("AS bigint"))
        with self.assertRaisesRegex(psycopg.Error, "cached plan must not change result type"):
            self.insert_as_old_code()
        self.take_over()


class Hibernate(ServiceTakeover):
    table, sequence = "purchaseorder", "purchaseorder_id_seq"

    def test_an_identity_column(self) -> None:
        self.start(services.hibernate(), "OrderWithIdentity", "PurchaseOrder")
        self.take_over()

    def test_a_serial_column_with_32_bits(self) -> None:
        self.start(services.hibernate(), "OrderWithIdentity", "PurchaseOrder")
        self.take_over_32_bits()

    def test_a_retry_with_the_same_id_stores_no_second_row(self) -> None:
        self.start(services.hibernate(), "OrderWithIdentity", "PurchaseOrder")
        self.new.run("migrate")
        self.new.run("insert-with-id", "tea", 4711)
        with self.assertRaises(psycopg.errors.UniqueViolation):
            self.new.run("insert-with-id", "tea", 4711)
        self.assertEqual(self.database.execute("SELECT id FROM purchaseorder").fetchall(), [(4711,)])

    def test_a_sequence_that_gives_50_ids_at_a_time(self) -> None:
        self.sequence, self.cached_ids = "purchaseorder_seq", 50
        self.start(services.hibernate(), "OrderWithSequence", "PurchaseOrder")
        self.take_over()


class WithGorm(ServiceTakeover):
    """Its name makes it run last, because `packages` compiles GORM during the other tests."""

    @classmethod
    def setUpClass(cls) -> None:
        done = subprocess.run([HERE / "build-with-gorm", "gorm.io/gorm"], capture_output=True, text=True, check=False)
        if done.returncode == 77:
            print(f"\nGORM was NOT tested. Raise the versions in {HERE}/build-with-gorm:\n{done.stderr}")
            raise unittest.SkipTest("Debian has replaced a version")

    def setUp(self) -> None:
        super().setUp()
        self.start(services.gorm(), "OldOrder", "ExistingOrder")

    def test_a_table_that_gorm_has_created(self) -> None:
        self.take_over()

    def test_a_serial_column_with_32_bits(self) -> None:
        self.take_over_32_bits()

    def test_its_migration_does_not_widen_the_column(self) -> None:
        self.sql("CREATE TABLE orders (id serial PRIMARY KEY, item text)")
        self.new.run("migrate")
        self.assertEqual(self.database.execute("SELECT id FROM orders").description[0].type_display, "int4")

    def test_inserts_without_the_hook_get_ids_of_an_existing_sequence(self) -> None:
        for command in ("migrate", *WITHOUT_HOOK):
            self.new.run(command)
        self.assertEqual(self.database.execute("SELECT id FROM orders ORDER BY id").fetchall(), [(1,), (2,), (3,), (4,)])

    def test_an_upsert_replaces_the_id_only_if_it_names_that_column(self) -> None:
        for model in ("Order", "ExistingOrder"):
            self.sql("DROP TABLE IF EXISTS orders")
            with services.Service(services.gorm(), model, PORT) as service:
                service.run("migrate")
                for command in ("upsert-all", "upsert-item"):
                    self.assertEqual(self.id_after_upsert(functools.partial(service.run, command, "tea")), 7, command)
                replaced = self.id_after_upsert(functools.partial(service.run, "upsert-id", "tea"))
                self.assertGreaterEqual(replaced, FIRST_ID)

    def test_a_new_table_refuses_inserts_without_the_hook_and_a_retry(self) -> None:
        service = self.enterContext(services.Service(services.gorm(), "Order", PORT))
        for _ in range(2):
            service.run("migrate")
            service.run("insert", "tea", 3)
        for command in WITHOUT_HOOK:
            with self.assertRaises(psycopg.errors.NotNullViolation, msg=command):
                service.run(command)
        service.run("insert-with-id", "cup", 4711)
        with self.assertRaises(psycopg.errors.UniqueViolation):
            service.run("insert-with-id", "cup", 4711)
        rows = self.database.execute(f"SELECT item, count(*) FROM orders WHERE id >= {FIRST_ID} GROUP BY item")
        self.assertEqual(rows.fetchall(), [("tea", 6)])
