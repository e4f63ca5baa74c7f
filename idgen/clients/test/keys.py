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
