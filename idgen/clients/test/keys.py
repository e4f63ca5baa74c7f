"""The rules of rules.py for places that must not get the API key or another secret."""
import sys

from servers import KEY


class PythonKeys:
    def test_a_timeout_right_after_the_handshake_sends_nothing_unencrypted(self):
        server = self.tls_server()
        # The timer ends the connection, but the request is sent just before its system call.
        script = f"""if True:
            import socket, stint_ids
            ids = stint_ids.Ids("{server.url}", "{KEY}", "orders", ca_file="{server.authority}", patience=5)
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
