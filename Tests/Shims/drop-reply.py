"""A TCP proxy that closes one connection in place of a reply, after the server has executed the request.

usage: drop-reply.py PORT WORD    The first request that contains WORD loses its reply. Prints the proxy's port.
"""
import asyncio
import sys

port, word = int(sys.argv[1]), sys.argv[2].encode()
doomed = []


async def forward(source, target, client, is_request):
    while data := await source.read(1 << 20):
        if is_request and word in data and not doomed:
            doomed.append(client)
        if not is_request and client in doomed:
            print("dropped", flush=True)
            break
        target.write(data)
    target.close()


async def serve(reader, writer):
    replies, server = await asyncio.open_connection("127.0.0.1", port)
    pumps = forward(reader, server, writer, True), forward(replies, writer, writer, False)
    await asyncio.gather(*pumps, return_exceptions=True)


async def main():
    proxy = await asyncio.start_server(serve, "127.0.0.1", 0)
    print(proxy.sockets[0].getsockname()[1], flush=True)
    await proxy.serve_forever()


asyncio.run(main())
