"""A mail queue in Postgres, which logs each retry with its time in a table that nobody reads.

Defect, unless FIXED=1: it deletes an email after three attempts, each of which opens three connections.
"""
import ctypes, datetime, os, smtplib, sys, time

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


def connect() -> smtplib.SMTP:
    for _ in range(2):
        try:
            return smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30)
        except OSError:
            time.sleep(0.3)
    return smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30)


def send(to: str, now: datetime.datetime) -> None:
    try:
        with connect() as smtp:
            smtp.sendmail("shop@shop.test", [to], f"To: {to}\r\nSubject: Your account\r\n\r\nWelcome.\r\n")
    except OSError:
        attempts = 1 + int(sql(f"select attempts from mail_queue where email = '{to}'")[0])
        if FIXED or attempts < 3:
            due = now + datetime.timedelta(minutes=5 * attempts)
            sql(f"update mail_queue set attempts = {attempts}, due = '{due}' where email = '{to}'")
            sql(f"insert into log values ('please wait until {due}')")
            return
    sql(f"delete from mail_queue where email = '{to}'")


if sys.argv[1] == "prepare":
    sql("create table mail_queue (email text, attempts int default 0, due timestamp); create table log (line text)")
elif sys.argv[1] == "order":
    sql(f"insert into mail_queue (email) values ('{sys.argv[2]}')")
else:
    now = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0, tzinfo=None)
    for to in sql(f"select email from mail_queue where due is null or due <= '{now}'"):
        send(to, now)
