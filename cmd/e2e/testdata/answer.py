"""Says what stomp.py hears from a broker that it connects to.

usage: answer.py HOST PORT LOGIN PASSCODE CA     (CA empty: no TLS)
"""
import sys, threading
import stomp, stomp.logging

stomp.logging.log_to_stdout(verbose_logging=True)
host, port, login, passcode, ca = sys.argv[1:]
heard = threading.Event()


class Listener(stomp.ConnectionListener):
    def on_connected(self, frame): print("CONNECTED"), heard.set()
    def on_error(self, frame): print("ERROR", frame.headers, frame.body), heard.set()
    def on_disconnected(self): heard.set()


address = (host, int(port))
conn = stomp.Connection12([address], timeout=5, reconnect_attempts_max=1, try_loopback_connect=False)
if ca:
    conn.set_ssl([address], ca_certs=ca)
conn.set_listener("", Listener())
try:
    conn.connect(login, passcode, wait=False)
    heard.wait(5)
except Exception as e:
    print(e)
sys.stdout.flush()
