"""The rules of rules.py for places that must not get the API key or another secret."""
import contextlib
import socket
import sys
import types

from servers import KEY


class Keys:
    @contextlib.contextmanager
    def program_with_proxy(self):
        """Yields the socket of the environment's proxy, which never answers."""
        with socket.create_server(("127.0.0.1", 0)) as proxy:
            port = proxy.getsockname()[1]
            url = f"http://127.0.0.1:{port}"
            variables = dict.fromkeys(["HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy"], url)
            variables |= {"NO_PROXY": "", "no_proxy": "", "NODE_USE_ENV_PROXY": "1", "NODE_NO_WARNINGS": "1"}
            for_java = (f"-D{scheme}.proxyHost=127.0.0.1 -D{scheme}.proxyPort={port}" for scheme in ("http", "https"))
            variables["JAVA_TOOL_OPTIONS"] = " ".join(for_java)
            # Go uses no proxy for a loopback address, so the server needs a name.
            with self.program_with_hosts(["127.0.0.1"], **variables):
                yield proxy

    def assert_reached_directly(self, proxy):
        self.open(types.SimpleNamespace(url=f"http://ids.test:{self.server.server_port}"))
        self.assertEqual(self.ask("runs 1"), "1-1")
        proxy.setblocking(False)
        self.assertRaises(BlockingIOError, proxy.accept)

    def test_plain_http_does_not_go_through_the_proxy_of_the_environment(self):
        with self.program_with_proxy() as proxy:
            self.assert_reached_directly(proxy)


class ProxyForHttps:
    """For languages in which the client uses a proxy for HTTPS."""

    def test_https_goes_through_the_proxy_and_times_out_if_that_is_silent(self):
        with self.program_with_proxy() as proxy:
            self.open(types.SimpleNamespace(url="https://ids.test:1"), timeout=0.5, patience=3_600)
            self.ask("start orders")
            proxy.settimeout(30)
            request = b""
            while not request:  # On a busy machine, a request can time out before it is sent.
                request = self.enterContext(proxy.accept()[0]).recv(1_000)
            self.assertRegex(request, b"^CONNECT ids.test:1 ")
            self.enterContext(proxy.accept()[0])  # It has given up that request, and sends another.
            self.assertIn("ids.test:1", self.ask("status orders"))


class GoKeys(ProxyForHttps):
    def test_plain_http_does_not_go_through_the_proxy_of_a_wrapped_transport(self):
        with self.program_with_proxy() as proxy:
            self.ask("wrap")
            self.assert_reached_directly(proxy)


class PythonKeys:
    def test_a_timeout_right_after_the_handshake_sends_nothing_unencrypted(self):
        server = self.tls_server()
        # The timer ends the connection, but the request is sent just before its system call.
        script = f"""if True:
            import socket, stint_ids
            ids = stint_ids.Ids("{server.url}", "{KEY}", "orders", ca_file="{server.authority}", timeout=30, patience=30)
            cluster = ids._reserved().cluster
            connect, was_encrypted = cluster.connect, []
            def connect_too_late(*arguments):
                connection, deadline = connect(*arguments)
                cluster.interrupt(connection.sock)
                return connection, deadline
            cluster.connect = connect_too_late
            socket.socket.shutdown = lambda sock, how: was_encrypted.append(sock.cipher() is not None)
            assert ids.next() == 1
            assert was_encrypted == [True], was_encrypted"""
        self.run_python(sys.executable, "-c", script)

    def test_no_frame_of_the_client_holds_the_key_when_it_raises(self):
        script = f"""if True:
            import functools, traceback
            from stint_ids import Client, Ids
            key, url = "{KEY}", "http://127.0.0.1:1"
            calls = [Ids(url, key, "orders", patience=0.05).next, Ids(url, key + "\\0", "orders").next]
            for create in (functools.partial(Ids, namespace="orders"), Client):
                calls += [functools.partial(create, [url, ""], key), functools.partial(create, url, key.encode())]
                calls += [functools.partial(create, key, url), functools.partial(create, f"http://user:{{key}}@a", "")]
                for wrong in ("timeout", "ca_file", "misspelled"):
                    calls.append(functools.partial(create, url, key, **{{wrong: "wrong"}}))
            for call in calls:
                try:
                    call()
                except Exception as error:
                    for frame, _ in traceback.walk_tb(error.__traceback__.tb_next):
                        assert key not in repr(dict(frame.f_locals)), frame
                else:
                    raise AssertionError(call)"""
        self.run_python(sys.executable, "-c", script)
