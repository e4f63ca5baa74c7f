"""Each package installs as docs/ids/clients.md says, has its licence, version and types, and gets IDs, also by TLS."""
from __future__ import annotations

import json
import os
import re
import tarfile
import unittest
import zipfile

from project import (
    CLIENTS,
    FIRST_ID,
    ROOT,
    TOOLS,
    VERSION,
    WORK,
    Project,
    block,
    built,
    create_repository,
    project_with_wheel,
    python_project,
)
from tls import Proxy

LICENCE = (ROOT / "LICENSE").read_bytes()
NODE = os.environ["STINT_SERVERS"]
proxy: Proxy


def setUpModule() -> None:
    global proxy
    proxy = Proxy()
    unittest.addModuleCleanup(proxy.stop)


def in_archive(language: str, archive: str, name: str) -> bytes:
    with tarfile.open(built(language) / archive) as files:
        file = files.extractfile(name)
        assert file
        return file.read()


class Package(unittest.TestCase):
    def check_id(self, answer: str) -> None:
        self.assertRegex(answer, r"^\d+$")
        self.assertGreaterEqual(int(answer), FIRST_ID)

    def check_program(self, project: Project, program: str, *, unknown: str, misnamed: str) -> None:
        """Runs a program like use.py. The last arguments are how the language names these faults of a certificate."""
        ours, good = proxy.file("ours.pem"), proxy.url("good")
        cases = [(NODE, "-", ""), (NODE, ours, ""), (good, ours, ""), (good, proxy.file("bundle.pem"), "")]
        cases += [
            (good, "-", f"^unavailable .*{unknown}"),  # Other clients don't trust the authority now.
            (proxy.url("unknown"), ours, f"^unavailable .*{unknown}"),
            (proxy.url("misnamed"), ours, f"^unavailable .*{misnamed}"),
            (good + "/elsewhere/a", ours, "^refused 40"),
            (good, proxy.file("missing.pem"), "^invalid .*can't read the certificate authority .*missing.pem"),
        ]
        for name in ("empty.pem", "damaged.pem", "ours.key"):
            cases.append((good, proxy.file(name), f"^invalid .*{name} isn't a PEM file with certificates$"))
        answers = project.run(f'{program} "$@"', *(part for case in cases for part in case[:2])).splitlines()
        for (url, file, error), answer in zip(cases, answers, strict=True):
            with self.subTest(url=url, file=file):
                if error:
                    self.assertRegex(answer, error)
                else:
                    self.check_id(answer)
        self.assertIn("POST /api/v1/ids", proxy.requests("good"))
        self.assertNotIn("POST", proxy.requests("unknown") + proxy.requests("misnamed"))


class Python(Package):
    def test_the_wheel_gets_ids(self) -> None:
        project = project_with_wheel()
        project.copy("use.py")
        self.check_program(project, "venv/bin/python use.py", unknown="local issuer", misnamed="IP address mismatch")

    def test_mypy_sees_the_types(self) -> None:
        project = project_with_wheel()
        project.copy("use.py")
        project.write("wrong.py", 'import stint_ids\nnumber: str = stint_ids.Ids("", "", "").next()\n')
        project.write("option.py", 'import stint_ids\nwith stint_ids.Client("", None, timeout="3") as client: pass\n')
        mypy = f"'{TOOLS}/bin/mypy' --strict --python-executable venv/bin/python --cache-dir '{TOOLS}/mypy'"
        errors = project.run(f"{mypy} use.py wrong.py", fails=True)
        self.assertRegex(errors, r'^wrong.py:2: .*expression has type "int".*\nFound 1 error')
        self.assertRegex(project.run(f"{mypy} option.py", fails=True), r'^option.py:2: .*"timeout".*\nFound 1 error')

    def test_it_installs_from_git(self) -> None:
        create_repository()
        project = python_project("git+https")
        project.copy("use.py")
        self.check_id(project.run('venv/bin/python use.py "$@"', NODE, "-"))
        [installed] = project.path.glob("venv/lib/*/site-packages/stint_ids-*.dist-info")
        self.assertEqual((installed / "licenses/LICENSE").read_bytes(), LICENCE)
        self.assertTrue((installed.parent / "stint_ids/py.typed").exists())

    def test_the_same_command_replaces_an_older_client(self) -> None:
        create_repository()
        project = python_project("pip install stint_ids-")
        project.run(f"""
            cp -rL '{CLIENTS}/python' old
            sed -i 's/^version = .*/version = "0.1.0"/' old/pyproject.toml
            : >old/stint_ids.py
            pip install ./old""")
        use = "venv/bin/python -c 'from stint_ids import Ids'"
        self.assertIn("ImportError", project.run(use, fails=True))
        project.run(block("ids/clients.md", "git+https") + use)

    def test_the_wheel_and_the_source_archive_have_the_licence(self) -> None:
        [wheel] = built("python").glob("*.whl")
        name = wheel.name.removesuffix("-py3-none-any.whl")  # Python has its own spelling of versions such as 1.0-rc.1.
        with zipfile.ZipFile(wheel) as files:
            self.assertEqual(files.read(f"{name}.dist-info/licenses/LICENSE"), LICENCE)
        self.assertEqual(in_archive("python", f"{name}.tar.gz", f"{name}/LICENSE"), LICENCE)


class JavaScript(Package):
    TSC = f"'{TOOLS.parent}/javascript/bin/tsc' --strict --skipLibCheck --target es2022 --lib es2022 --module nodenext"

    def test_a_program_in_typescript_gets_ids(self) -> None:
        project = Project("javascript")
        project.write("package.json", "{}")
        project.copy("use.mts")
        project.run(block("ids/clients.md", "npm install") + f"{self.TSC} use.mts")
        unknown = "unable to (verify the first|get local issuer) certificate"  # without and with `caFile`
        self.check_program(project, "node use.mjs", unknown=unknown, misnamed="altnames")
        installed = project.path / "node_modules/stint-ids"
        self.assertEqual((installed / "LICENSE").read_bytes(), LICENCE)
        self.assertEqual(json.loads((installed / "package.json").read_text())["version"], VERSION)

    def test_commonjs_gets_ids_and_the_classes_of_import_where_node_can_require_those(self) -> None:
        project = Project("javascript")
        project.write("package.json", "{}")
        project.write(
            "use.cts",
            """import { Ids } from 'stint-ids';
            declare const process: any, console: any;
            new Ids(process.env.STINT_SERVERS, process.env.STINT_KEY, 'orders').next().then(console.log);""",
        )
        project.run(block("ids/clients.md", "npm install") + f"{self.TSC} use.cts")
        self.check_id(project.run("node --no-experimental-require-module use.cjs"))  # as in Jest
        are_same = "it.Refused === require('stint-ids').Refused"
        compare = f"import('stint-ids').then((it) => console.log({are_same}, !!process.features.require_module))"
        self.assertIn(project.run('node -e "$1"', compare), ("true true\n", "false false\n"))

    def test_the_form_for_commonjs_is_that_of_the_code(self) -> None:
        project = Project()
        project.run(f"'{CLIENTS}/commonjs' .")
        for name in ("stint-ids.cjs", "stint-ids.d.cts"):
            is_current = (project.path / name).read_text() == (CLIENTS / "javascript" / name).read_text()
            self.assertTrue(is_current, "run idgen/clients/commonjs")

    def test_the_declarations_are_those_of_the_code(self) -> None:
        project = Project()
        # To write the file again, run this in its directory.
        declare = f"{self.TSC} --allowJs --noCheck --declaration --emitDeclarationOnly stint-ids.mjs"
        declare += " && sed -i /#private/d stint-ids.d.mts"
        project.run(f"cp '{CLIENTS}/javascript/stint-ids.mjs' .\n{declare}")
        generated, committed = (path / "stint-ids.d.mts" for path in (project.path, CLIENTS / "javascript"))
        self.assertEqual(committed.read_text(), generated.read_text(), f"in idgen/clients/javascript, run: {declare}")


class Go(Package):
    def project(self, install: str, module: str = "stint") -> Project:
        project = Project("go")
        project.copy("use.go")
        project.run(f"sed -i 's|\t\"stint\"|\tstint \"{module}\"|' use.go\ngo mod init use\n{install}")
        licence = project.run("cat \"$(go list -m -f '{{.Dir}}' \"$1\")/LICENSE\"", module)
        self.assertEqual(licence.encode(), LICENCE)
        return project

    def test_the_archive_gets_ids(self) -> None:
        project = self.project(block("ids/clients.md", "tar -xzf") + "go mod verify", "stint.invalid/ids")
        self.check_program(project, "go run .", unknown="unknown authority", misnamed="IP SANs")

    def test_the_archive_also_works_under_its_own_path(self) -> None:
        install = block("ids/clients.md", "tar -xzf").replace("stint.invalid/ids", "stint")
        self.check_id(self.project(install).run('go run . "$@"', NODE, "-"))

    def test_it_installs_from_git_by_branch_and_by_version(self) -> None:
        create_repository()
        install = block("ids/clients.md", "idgen/clients/go@main")
        self.check_id(self.project(install).run('go run . "$@"', NODE, "-"))
        pinned = self.project(install.replace("@main", f"@v{VERSION}"))
        self.assertIn(f"/idgen/clients/go v{VERSION}\n", (pinned.path / "go.mod").read_text())


class Java(Package):
    def test_a_maven_project_gets_ids(self) -> None:
        project = Project("java")
        project.copy("Use.java", to="src/main/java/")
        plugins = "".join(
            f"<plugin><artifactId>maven-{name}-plugin</artifactId><version>${{{name}.version}}</version></plugin>"
            for name in ("compiler", "install", "resources")
        )
        project.write(
            "pom.xml",
            f"""<project>
              <modelVersion>4.0.0</modelVersion><groupId>use</groupId><artifactId>use</artifactId><version>1</version>
              <properties><maven.compiler.release>21</maven.compiler.release></properties>
              <dependencies>{block("ids/clients.md", "<dependency>")}</dependencies>
              <build><plugins>{plugins}</plugins></build>
            </project>""",
        )
        project.prelude = f""". '{CLIENTS}/maven-offline'; use_debians_plugins '{WORK}/maven'
            mvn() {{ command mvn --batch-mode --offline "${{maven_options[@]}}" "$@"; }}"""
        # The default plugin of Maven 3.8, which Debian lacks, can't read the POM in a jar.
        project.run(f"""mkdir unpacked; cd unpacked; jar xf ../stint-ids-*.jar; rm -r META-INF/maven
            jar cf ../stint-ids-{VERSION}.jar .""")
        project.run(block("ids/clients.md", "mvn install") + "mvn compile")
        jar = WORK / f"maven/stint/stint-ids/{VERSION}/stint-ids-{VERSION}.jar"
        program = f"java -XX:TieredStopAtLevel=1 -cp 'target/classes:{jar}' Use"
        self.check_program(project, program, unknown="certification path", misnamed="subject alternative names")
        with zipfile.ZipFile(jar) as files:
            self.assertEqual(files.read("META-INF/LICENSE"), LICENCE)

    def test_a_program_on_the_module_path_gets_ids(self) -> None:
        project = Project("java")
        project.write("module-info.java", "module shop { requires stint; }")
        project.write(
            "Shop.java",
            """package shop;
            public class Shop {
              public static void main(String[] arguments) {
                var servers = java.util.List.of(System.getenv("STINT_SERVERS"));
                System.out.println(new stint.Ids(servers, System.getenv("STINT_KEY"), "orders").next());
              }
            }""",
        )
        build = 'javac -p "$1" -d classes module-info.java Shop.java'
        run = 'java -XX:TieredStopAtLevel=1 -p "$1:classes" -m shop/shop.Shop'
        self.check_id(project.run(f"{build}\n{run}", f"stint-ids-{VERSION}.jar"))

    def test_the_bean_for_spring_gets_ids_and_is_closed_with_its_context(self) -> None:
        project = Project("java")
        project.copy("UseSpring.java")
        # Debian has no Spring Boot, and its Spring can't extend a @Configuration on today's Java.
        of_boot = r'import .*\.boot\..*|@\w*ConfigurationProperties\(.*\)|@D(efaultValue|urationUnit)\([^)]*\)'
        recipe = re.sub(of_boot, "", block("ids/clients.md", "@Bean"))
        recipe = recipe.replace("@Configuration", "@org.springframework.stereotype.Component")
        project.write("StintConfiguration.java", recipe)
        jars = ["commons-logging", *(f"spring3-{part}" for part in ("aop", "beans", "context", "core", "expression"))]
        classes = ":".join([".", f"stint-ids-{VERSION}.jar", *(f"/usr/share/java/{name}.jar" for name in jars)])
        java = 'java -XX:TieredStopAtLevel=1 -cp "$1" UseSpring'
        first, second, after_close = project.run(f'javac -proc:none -cp "$1" *.java\n{java}', classes).splitlines()
        self.check_id(first)
        self.assertEqual(int(second), int(first) + 1)
        self.assertEqual(after_close, "the client is closed")


class Rust(unittest.TestCase):
    def test_the_crate_has_the_licence(self) -> None:  # .ci/package compiles a program with it.
        self.assertEqual(in_archive("rust", f"stint-ids-{VERSION}.crate", f"stint-ids-{VERSION}/LICENSE"), LICENCE)


class Versions(unittest.TestCase):
    def test_nothing_is_built_if_a_version_differs_from_that_of_the_workspace(self) -> None:
        for file in ("python/pyproject.toml", "javascript/package.json", "java/pom.xml"):
            project = Project()
            project.run(f"mkdir idgen; cp '{ROOT}/Cargo.toml' .; cp -r '{CLIENTS}' idgen")
            project.run(f"sed -i 's/{VERSION}/99.0.0/' idgen/clients/{file}")
            error = project.run("idgen/clients/package out go", fails=True)
            self.assertIn(f"{file} has the version 99.0.0, but Cargo.toml has {VERSION}", error)
