"""An outbox in Postgres, whose worker keeps its connection to the mail server. DEFECT chooses one, unless FIXED=1.

No rule of mailproof knows these defects. Each finding must show enough for a reader to see the cause.
"""
import ctypes, os, smtplib, sys, threading, time
from email.message import EmailMessage

DEFECT = "" if os.environ.get("FIXED") == "1" else os.environ.get("DEFECT")
if sys.argv[1] == "work" and os.environ.get("CHILDREN"):
    for _ in range(int(os.environ["CHILDREN"])):
        if os.fork() == 0:
            break
    else:
        sys.exit(os.wait()[1])

pq = ctypes.CDLL("libpq.so.5")
pq.PQconnectdb.restype = pq.PQexec.restype = ctypes.c_void_p
pq.PQgetvalue.restype = ctypes.c_char_p
connection = ctypes.c_void_p(pq.PQconnectdb(b""))


def sql(text: str) -> list[str]:  # the first column
    result = ctypes.c_void_p(pq.PQexec(connection, text.encode()))
    if pq.PQresultStatus(result) not in (1, 2):
        raise OSError("Postgres: " + text)
    return [pq.PQgetvalue(result, i, 0).decode() for i in range(pq.PQntuples(result))]


class Mailer:
    def __init__(self) -> None:
        self.smtp: smtplib.SMTP | None = None
        self.connecting = threading.Lock()

    def send(self, m: EmailMessage) -> None:
        for last in (False, True):
            try:
                if self.smtp is None:
                    self.connecting.acquire()
                    self.smtp = smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30)
                self.smtp.send_message(m)
                return
            except OSError:
                self.smtp = None
                if DEFECT != "lock-kept":  # the next connect waits for it for ever
                    self.connecting.release()
                if last:
                    raise


def emails(customer: str) -> list[EmailMessage]:
    all = []
    for to in [customer, "kitchen@shop.test", "driver@shop.test"][: int(os.environ.get("RECIPIENTS", 1))]:
        m = EmailMessage()
        m["From"], m["To"], m["Subject"] = "shop@shop.test", customer if DEFECT == "recipient-kept" else to, "Order of " + customer.partition("@")[0]
        m.set_content("The order is confirmed.")
        if os.environ.get("IMAGE"):
            m.add_alternative('<p>The order is confirmed (cid:12).</p><img src="cid:logo">', subtype="html")
            m.get_payload()[1].add_related(b"GIF89a", "image", "gif", cid=None if DEFECT == "content-id-lost" else "<logo>")
        all.append(m)
    return all


def work(mailer: Mailer) -> None:
    sql("begin")
    batch = sql("select email from outbox order by id" + ("" if DEFECT == "no-claim" else " for update skip locked"))
    for customer in batch:
        for m in emails(customer):
            mailer.send(m)
        time.sleep(float(os.environ.get("PAUSE", 0)))
    if batch:
        sql("delete from outbox" + ("" if DEFECT == "deletes-all" else " where email in ('" + "', '".join(batch) + "')"))
    sql("commit")


if sys.argv[1] == "prepare":
    sql("create table outbox (id serial, email text)")
elif sys.argv[1] == "order":
    sql(f"insert into outbox (email) values ('{sys.argv[2]}')")
else:
    mailer = Mailer()
    while True:
        work(mailer)
        time.sleep(0.1)
