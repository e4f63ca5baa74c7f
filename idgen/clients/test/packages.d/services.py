"""Builds and runs services with the recipes for GORM and Hibernate, which keep their connections like real ones.

A service gets the name of a model and the port of Postgres. It reads lines of `COMMAND ITEM COUNT`, where the command
is `migrate` or `insert`, or `insert-with-id` with the ID as its count. GORM's service has more commands. A service
answers each line with `ok`, or with the SQLSTATE and the message of Postgres.
"""
from __future__ import annotations

import functools
import re
import subprocess
import threading

import psycopg
from project import HERE, VERSION, Project, block

GO_HEADER = 'package main\nimport ("context"; "os"; "strings"; "time"; "gorm.io/gorm"; "stint")\n'
JARS = """antlr commons-collections3 dom4j geronimo-jpa_2.0_spec geronimo-jta-1.2-spec hibernate-commons-annotations
    hibernate-core javassist postgresql slf4j-api slf4j-nop"""
# Debian has only Hibernate 3.6. It has other names for two things, and another way to attach a generator to a field,
# which passes no annotation to it.
FOR_HIBERNATE_3 = {
    "jakarta.persistence": "javax.persistence",
    "spi.SharedSessionContractImplementor": "SessionImplementor",
    "SharedSessionContractImplementor": "SessionImplementor",
    "import org.hibernate.annotations.IdGeneratorType;": "",
    "@IdGeneratorType(StintIdGenerator.class)": "",
    "@Id @StintId": """@Id @javax.persistence.GeneratedValue(generator = "stint")
        @org.hibernate.annotations.GenericGenerator(name = "stint", strategy = "Service$Generator") @StintId""",
}


@functools.cache
def gorm() -> list[str]:
    """Returns the command for service.go."""
    project = Project("go")
    project.copy("service.go", to="src/service/")
    recipe = block("ids/orms.md", "BeforeCreate")
    existing = re.sub(r'gorm:"primaryKey.*"', 'gorm:"primaryKey"', recipe[recipe.index("type Order") :])
    project.write("src/service/recipe.go", GO_HEADER + recipe + existing.replace("Order", "ExistingOrder"))
    project.run(f"tar -xzf stint-ids-go-*.tar.gz && mv stint-ids-go src/stint && '{HERE}/build-with-gorm' service")
    return [f"{project.path}/service"]


@functools.cache
def hibernate() -> list[str]:
    """Returns the command for Service.java."""
    recipe = block("ids/orms.md", "@IdGeneratorType")
    for new, old in FOR_HIBERNATE_3.items():
        assert new in recipe, f"the recipe for Hibernate no longer has {new}"
        recipe = recipe.replace(new, old)
    project = Project("java")
    project.copy("Service.java")
    imports = "".join(re.findall(r"^import .*\n", recipe, re.MULTILINE))
    for declaration, name in re.findall(r"^((?:@.*\n)*public \S+ (\w+) (?:.*\{\}|(?s:.*?)^\})$)", recipe, re.MULTILINE):
        project.write(f"{name}.java", imports + declaration)
    jars = [f"/usr/share/java/{name}.jar" for name in JARS.split()]
    classes = ":".join([str(project.path), f"{project.path}/stint-ids-{VERSION}.jar", *jars])
    project.run('javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$1" *.java', classes)
    # Hibernate 3.6 defines its proxies through a method that Java has closed since.
    options = ["--add-opens=java.base/java.lang=ALL-UNNAMED", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
    return ["java", *options, "-cp", classes, "Service"]


class Service(subprocess.Popen):
    """A running service. It ends with its input."""

    def __init__(self, command: list[str], model: str, port: int) -> None:
        super().__init__([*command, model, str(port)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.turn = threading.Lock()

    def run(self, command: str, item: str = "-", count: int = 1) -> None:
        """Raises an error of Postgres as psycopg would."""
        with self.turn:
            print(command, item, count, file=self.stdin, flush=True)
            answer = self.stdout.readline().strip()
        assert answer, "the service has crashed"
        if answer != "ok":
            raise psycopg.errors.lookup(answer.split()[0])(answer)
