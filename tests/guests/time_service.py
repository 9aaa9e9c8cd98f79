# SPDX-License-Identifier: Apache-2.0
"""A name server and a time server for guests, in place of the public NTP pool."""
import socket
import struct
import threading
import time

DNS_HEADER_BYTES, DNS_TYPE_A = 12, 1
NTP_PACKET_BYTES = 48
NTP_EPOCH_SECS = 2208988800  # from 1900 to 1970


class TimeService:
    """Resolves every name to its own address. clients holds those that have asked for the time."""

    def __init__(self, address):
        self.address, self.clients = address, set()
        for port, answer in (53, self.resolve), (123, self.tell_time):
            server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            server.bind((address, port))
            threading.Thread(target=self.serve, args=(server, answer), daemon=True).start()

    @staticmethod
    def serve(server, answer):
        while True:
            request, client = server.recvfrom(1500)
            server.sendto(answer(request, client[0]), client)

    def resolve(self, query, _client):
        question = query[DNS_HEADER_BYTES:query.index(0, DNS_HEADER_BYTES) + 5]
        found = struct.unpack("!H", question[-4:-2])[0] == DNS_TYPE_A
        record = struct.pack("!HHHIH4s", 0xc000 | DNS_HEADER_BYTES, DNS_TYPE_A, 1, 60, 4,
                             socket.inet_aton(self.address))
        header = query[:2] + struct.pack("!5H", 0x8180, 1, found, 0, 0)  # a response, no error
        return header + question + (record if found else b"")

    def tell_time(self, request, client):
        self.clients.add(client)
        now = int((time.time() + NTP_EPOCH_SECS) * 2**32) % 2**64
        # Version 4, server mode, stratum 1. The reply repeats the request's transmit time.
        return struct.pack("!BBBbII4sQ8sQQ", 0x24, 1, request[2], -20, 0, 0, b"LOCL", now,
                           request[40:NTP_PACKET_BYTES], now, now)
