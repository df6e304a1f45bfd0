"""A cron job sends from an outbox, under a lock that is a row.

Three defects, unless FIXED=1: the lock never expires, the order and its email are two commits, and SIGTERM ends
the job in the middle of an email.
"""
import ctypes, os, signal, smtplib, sys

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


def send_all() -> None:
    stopping: list[bool] = []
    if FIXED:
        signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    for to in sql("select email from outbox order by id"):
        if stopping:
            return
        sql(f"insert into log values ('sending to {to}')")
        with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as smtp:
            smtp.sendmail("shop@shop.test", [to], f"To: {to}\r\nSubject: Your account\r\n\r\nWelcome.\r\n")
        sql(f"delete from outbox where email = '{to}'")


if sys.argv[1] == "prepare":
    sql("create table orders (email text); create table outbox (id serial, email text); create table log (line text);"
        "create table lock (name text primary key, since timestamptz default now())")
elif sys.argv[1] == "order":
    order, email = f"insert into orders values ('{sys.argv[2]}')", f"insert into outbox (email) values ('{sys.argv[2]}')"
    for statement in [f"begin; {order}; {email}; commit"] if FIXED else [order, email]:
        sql(statement)
else:
    take_over = "update set since = now() where now() - lock.since > '2 s'" if FIXED else "nothing"
    if not sql(f"insert into lock values ('sender') on conflict (name) do {take_over} returning name"):
        sys.exit("Error: sending is already in progress")
    try:
        send_all()
    finally:
        if pq.PQstatus(connection) != 0:
            pq.PQreset(connection)
        sql("delete from lock")
