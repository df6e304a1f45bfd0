"""A shop with an outbox in Postgres. Defect, unless FIXED=1: if the ticket cannot be read, the email is sent without it.

A closed connection hides that, because the next statement fails too, and the worker starts over.
"""
import ctypes, os, smtplib, sys, time
from email.message import EmailMessage

pq = ctypes.CDLL("libpq.so.5")
pq.PQconnectdb.restype = pq.PQexec.restype = ctypes.c_void_p
pq.PQgetvalue.restype = ctypes.c_char_p
connection = ctypes.c_void_p(pq.PQconnectdb(b""))


def sql(text: str) -> list[str]:  # the first column
    result = ctypes.c_void_p(pq.PQexec(connection, text.encode()))
    if pq.PQresultStatus(result) not in (1, 2):
        raise OSError("Postgres: " + text)
    return [pq.PQgetvalue(result, i, 0).decode() for i in range(pq.PQntuples(result))]


def tickets(to: str) -> list[str]:
    try:
        return sql(f"select code from tickets where email = '{to}'")
    except OSError:
        if os.environ.get("FIXED") == "1":
            raise
        return []


def send(to: str) -> None:
    m = EmailMessage()
    m["From"], m["To"], m["Subject"] = "shop@shop.test", to, "Your ticket"
    m.set_content("Your ticket is attached.")
    for code in tickets(to):
        m.add_attachment(f"%PDF-1.4\n{code}\n%%EOF\n".encode(), maintype="application", subtype="pdf", filename="ticket.pdf")
    sql(f"update outbox set attempts = attempts + 1 where email = '{to}'")
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as s:
        s.send_message(m)
    sql(f"delete from outbox where email = '{to}'")


if sys.argv[1] == "prepare":
    sql("create table tickets (email text, code uuid default gen_random_uuid()); create table outbox (email text, attempts int default 0)")
elif sys.argv[1] == "order":
    sql(f"begin; insert into tickets values ('{sys.argv[2]}'); insert into outbox values ('{sys.argv[2]}'); commit")
else:
    while True:
        try:
            for to in sql("select email from outbox"):
                send(to)
        except OSError as error:
            print(error, flush=True)
            pq.PQreset(connection)
        time.sleep(0.1)
