"""Workers drain an outbox in batches of 50, under a lock of 30 s. One email takes 25 s at most. Model-written.

The lock fits one email, but not a batch of slow ones. When it ends, another worker sends the rest of the batch too.
FIXED=1 renews the lock before each email, and stops if it is lost.
"""
import contextlib, os, signal, smtplib, sqlite3, sys, time

FIXED, ME = os.environ.get("FIXED"), os.getpid()
db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)
stopping: list[bool] = []


def lock() -> bool:
    return db.execute("update lock set holder = ?1, until = ?2 + 30 where until < ?2", (ME, time.time())).rowcount > 0


def renew() -> bool:
    return db.execute("update lock set until = ?2 + 30 where holder = ?1", (ME, time.time())).rowcount > 0


def send(number: int, to: str) -> None:
    with contextlib.closing(smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", timeout=25)) as smtp:
        smtp.sendmail("shop@shop.test", [to], f"To: {to}\r\nSubject: Order {number}\r\n\r\nThank you.\r\n")


def drain() -> None:
    for number, to in db.execute("select id, email from outbox order by id limit 50").fetchall():
        if stopping or (FIXED and not renew()):
            return
        try:
            send(number, to)
        except OSError as error:
            print("cannot send:", repr(error), flush=True)
            continue
        db.execute("delete from outbox where id = ?", (number,))


match sys.argv[1]:
    case "prepare":
        db.executescript("pragma journal_mode = wal; create table outbox (id integer primary key, email);"
                         "create table lock (holder, until); insert into lock values (0, 0)")
    case "order":
        db.execute("insert into outbox values (?, ?)", (os.environ["N"], os.environ["EMAIL"]))
    case "work":
        signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
        while not stopping:
            if lock():
                drain()
                db.execute("update lock set until = 0 where holder = ?", (ME,))
            time.sleep(0.5)
