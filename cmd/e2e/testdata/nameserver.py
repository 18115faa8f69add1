"""A DNS server that answers A queries over UDP, with a TTL of one second.

usage: nameserver.py ADDRESS NAME=IP...

Prints "ready" when it is listening.
"""
import socket, struct, sys

records = dict(a.split("=") for a in sys.argv[2:])
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind((sys.argv[1], 53))
print("ready", flush=True)
while True:
    query, peer = server.recvfrom(4096)
    labels, end = [], 12
    while query[end]:
        labels.append(query[end + 1:end + 1 + query[end]].decode().lower())
        end += 1 + query[end]
    ip, answer = records.get(".".join(labels)), b""
    if ip and query[end + 1:end + 3] == b"\0\1":  # type A
        answer = struct.pack(">HHHIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(ip)
    flags = 0x8580 if ip else 0x8583  # NOERROR or NXDOMAIN
    server.sendto(query[:2] + struct.pack(">5H", flags, 1, bool(answer), 0, 0) + query[12:end + 5] + answer, peer)
