"""The recipes in docs/ids/orms.md work as typed, with the installed wheel."""
from __future__ import annotations

import contextlib
import sqlite3
import sys
import unittest

from project import FIRST_ID, Project, block, project_with_wheel

MANAGE = """
import sys
import django
from django.conf import settings
from django.core.management import execute_from_command_line

settings.configure(
    INSTALLED_APPS=["shop"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db", "OPTIONS": {"timeout": 60}}},
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
)
django.setup()
if __name__ == "__main__":
    execute_from_command_line(sys.argv)
"""
# The parent still has reserved IDs when it forks.
FORK = """
import asyncio, multiprocessing
from django.db import connections

assert order.id and all(each.id for each in orders)
asyncio.run(Order.objects.acreate(item="async"))
connections.close_all()
create = lambda: Order.objects.bulk_create([Order(item="forked") for _ in range(50)])
workers = [multiprocessing.get_context("fork").Process(target=create) for _ in range(2)]
for worker in workers:
    worker.start()
create()
for worker in workers:
    worker.join()
    assert worker.exitcode == 0
"""
MODEL = """
import os
from django.db import models
from stint_ids import Ids

orders = Ids(os.environ["STINT_SERVERS"], os.environ["STINT_KEY"], "orders")

class Order(models.Model):
    item = models.CharField(max_length=100)
"""
MIGRATE = block("ids/orms.md", "makemigrations")
NEW_TABLE = block("ids/orms.md", "# shop/models.py")
EXISTING_TABLE = NEW_TABLE.replace("fields.StintIdField", "fields.StintAutoField")
# Each `store` gets an ID that was taken first. Then a row is inserted past the ORM, without an ID.
RETRY = """
import sqlite3
from shop.ids import next_order_id

number = next_order_id()
store(number)
for again in (lambda: store(number), lambda: sqlite3.connect("shop.db").execute(INSERT)):
    try:
        again()
    except (IntegrityError, sqlite3.IntegrityError):
        continue
    raise AssertionError("another row was stored")
"""
# A new object gets the ID of an existing row: first from its caller, then from the default.
TAKEN_ID = """
import manage
from django.db import IntegrityError
from shop.models import Order

first = Order.objects.create(item="paid")
Order._meta.pk.default = lambda: first.id
for second in (Order(id=first.id, item="unpaid"), Order(item="unpaid")):
    try:
        second.save()
    except IntegrityError:
        continue
    raise AssertionError("the row was overwritten")
assert Order.objects.get(id=first.id).item == "paid"
"""
NO_CHANGES = "python manage.py makemigrations --check\n"


class Recipe(unittest.TestCase):
    def setUp(self) -> None:
        self.project = Project()
        [packages] = project_with_wheel().path.glob("venv/lib/*/site-packages")
        self.project.variables["PYTHONPATH"] = str(packages)
        self.project.prelude = f"""python() {{ '{sys.executable}' "$@"; }}"""
        self.project.write("shop/__init__.py", "")
        self.project.write("shop/ids.py", block("ids/orms.md", "# shop/ids.py"))
        self.project.write("shop/fields.py", block("ids/orms.md", "# shop/fields.py"))

    def python(self, code: str) -> None:
        self.project.run('python -c "$1"', code)

    def rows_with_ids_of_stint(self, table: str) -> int:
        with contextlib.closing(sqlite3.connect(self.project.path / "shop.db")) as database:
            return int(database.execute(f"SELECT count(DISTINCT id) FROM {table} WHERE id >= {FIRST_ID}").fetchone()[0])


class Django(Recipe):
    def setUp(self) -> None:
        super().setUp()
        self.project.write("manage.py", MANAGE)

    def last_migration(self) -> str:
        text = max(self.project.path.glob("shop/migrations/0*.py")).read_text()
        for variable in ("STINT_KEY", "STINT_SERVERS"):
            self.assertNotIn(self.project.variables[variable], text)
        return text

    def use_recipe(self, model: str = NEW_TABLE) -> None:
        self.project.write("shop/models.py", model)
        self.project.run("unset STINT_KEY STINT_SERVERS\n" + MIGRATE + NO_CHANGES)
        self.assertIn("default=shop.ids.next_order_id", self.last_migration())

    def test_the_migration_is_stable_and_needs_no_stint_and_all_processes_get_their_own_ids(self) -> None:
        self.use_recipe()
        self.python("import manage\n" + block("ids/orms.md", "bulk_create") + FORK)
        self.assertEqual(self.rows_with_ids_of_stint("shop_order"), 1 + 500 + 1 + 3 * 50)

    def test_a_new_table_refuses_a_retry_and_a_row_without_an_id(self) -> None:
        self.use_recipe()
        self.python("""
import manage
from django.db import IntegrityError
from shop.models import Order

INSERT = "INSERT INTO shop_order (item) VALUES ('raw')"
store = lambda number: Order(id=number, item="tea").save()
""" + RETRY)
        self.assertEqual(self.rows_with_ids_of_stint("shop_order"), 1)

    def test_an_object_has_no_id_until_it_is_saved_and_never_overwrites_a_row(self) -> None:
        for model in (NEW_TABLE, EXISTING_TABLE):
            self.use_recipe(model)
            construct = "import manage, shop.models; assert shop.models.Order().pk is None"
            self.project.run('unset STINT_KEY STINT_SERVERS; python -c "$1"', construct)
            self.python(TAKEN_ID)

    def test_the_field_can_replace_the_automatic_id_of_a_table_with_rows(self) -> None:
        self.project.write("shop/models.py", MODEL)
        self.project.run(MIGRATE)
        self.python("import manage, shop.models; shop.models.Order.objects.create()")
        self.use_recipe(EXISTING_TABLE)
        self.python("import manage, shop.models as m; m.Order.objects.create(); m.Order.objects.get(id=1)")
        self.assertEqual(self.rows_with_ids_of_stint("shop_order"), 1)

    def test_the_method_as_a_default_works_until_a_migration_needs_an_id(self) -> None:
        model = MODEL + "    id = models.BigIntegerField(primary_key=True, default=orders.next)\n"
        self.project.write("shop/models.py", model)
        self.project.run(MIGRATE + NO_CHANGES)
        self.assertIn("default=stint_ids.MigrationDefault()", self.last_migration())
        self.python("import manage, shop.models; shop.models.Order.objects.create()")
        self.assertEqual(self.rows_with_ids_of_stint("shop_order"), 1)
        self.project.write("shop/models.py", model + "    number = models.BigIntegerField(default=orders.next)\n")
        self.assertIn("make the default a function of a module", self.project.run(MIGRATE, fails=True))


class SQLAlchemy(Recipe):
    def test_sessions_get_ids_for_one_row_and_many_and_with_asyncio(self) -> None:
        self.project.write("models.py", block("ids/orms.md", "# models.py"))
        self.python(block("ids/orms.md", "import Session"))
        self.assertEqual(self.rows_with_ids_of_stint("orders"), 501)
        self.python(block("ids/orms.md", "import AsyncSession"))
        self.assertEqual(self.rows_with_ids_of_stint("orders"), 502)

    def test_the_model_needs_no_stint_and_its_table_refuses_a_retry_and_a_row_without_an_id(self) -> None:
        self.project.write("models.py", block("ids/orms.md", "# models.py"))
        self.project.run("unset STINT_KEY STINT_SERVERS; python -c 'import models'")
        self.python(block("ids/orms.md", "import Session") + """
from sqlalchemy.exc import IntegrityError

INSERT = "INSERT INTO orders (item) VALUES ('raw')"
def store(number):
    with Session(engine) as session, session.begin():
        session.add(Order(id=number, item="tea"))
""" + RETRY)
        self.assertEqual(self.rows_with_ids_of_stint("orders"), 502)
