"""Sends a link within the request. Defect, unless FIXED=1: its token is stored only afterwards.

The link works once, and a customer who has used it is refused.
"""
import ctypes, os, secrets, smtplib, sys

FIXED = os.environ.get("FIXED") == "1"
pq = ctypes.CDLL("libpq.so.5")
pq.PQconnectdb.restype = pq.PQexec.restype = ctypes.c_void_p
pq.PQgetvalue.restype = ctypes.c_char_p
connection = ctypes.c_void_p(pq.PQconnectdb(b""))


def sql(text: str) -> list[str]:  # the first column
    result = ctypes.c_void_p(pq.PQexec(connection, text.encode()))
    if pq.PQresultStatus(result) not in (1, 2):
        raise OSError("Postgres: " + text)
    return [pq.PQgetvalue(result, i, 0).decode() for i in range(pq.PQntuples(result))]


def send(to: str, token: str) -> None:
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as smtp:
        smtp.sendmail("shop@shop.test", [to], f"To: {to}\r\nSubject: Confirm your address\r\n\r\nhttps://shop.test/confirm?token={token}\r\n")


def order(to: str) -> None:
    if sql(f"select 1 from tokens where email = '{to}' and used"):
        sys.exit("this address is already confirmed")
    if sql(f"select 1 from tokens where email = '{to}' and sent"):
        return
    token = secrets.token_hex(16)
    if FIXED:  # a new link replaces the older one
        sql(f"insert into tokens values ('{to}', '{token}') on conflict (email) do update set token = excluded.token")
        send(to, token)
        sql(f"update tokens set sent = true where email = '{to}'")
    else:
        send(to, token)
        sql(f"insert into tokens values ('{to}', '{token}', true)")


if sys.argv[1] == "prepare":
    sql("create table tokens (email text primary key, token text, sent bool default false, used bool default false)")
elif sys.argv[1] == "order":
    order(sys.argv[2])
elif not sql(f"update tokens set used = true where token = '{sys.argv[2].rpartition('=')[2]}' and not used returning 1"):
    sys.exit("no such token")
