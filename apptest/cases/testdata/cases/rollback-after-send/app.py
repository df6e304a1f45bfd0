"""Defect, unless FIXED=1: a concurrent update rolls back the note that an email was sent."""
import fcntl, os, smtplib, subprocess, sys, time

FIXED, command = os.environ.get("FIXED") == "1", sys.argv[1]

def connect():  # one Postgres session; an error gives no rows
    p = subprocess.Popen(["psql", "-XqAt"], stdin=-1, stdout=-1, text=True)
    def sql(text):
        print(text + ";\n\\echo END", file=p.stdin, flush=True)
        return [line.strip() for line in iter(lambda: next(p.stdout), "END\n")]
    return sql

def send(to, subject):
    s = smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30)
    try:
        s.sendmail("shop@shop.test", to, f"Subject: {subject}\r\n\r\nHello\r\n")
        print("sent", to, subject, flush=True)
    finally:
        s.close()

db = connect()
if command == "prepare":
    db("create table mail (id int, done bool default false, seen int default 0, made timestamptz default now())")
elif command == "orders":
    db("insert into mail (id) select generate_series(0, 19)")
elif command == "clerk":  # somebody edits each record once, 4 s after it was made
    while True:
        db("update mail set seen = 1 where seen = 0 and made < now() - interval '4 s'")
        time.sleep(1)
elif command == "worker":
    fcntl.flock(lock := open(os.environ["RUN_DIR"] + "/lock", "w"), fcntl.LOCK_EX)  # one worker at a time
    while True:
        for i in db("select id from mail where not done order by id"):
            db("begin isolation level repeatable read")
            try:
                if db(f"select 1 from mail where id = {i}" + (" for update" if FIXED else "")):
                    send(f"c{i}@customer.test", f"Invoice {i}")
                    db(f"update mail set done = true where id = {i}")  # fails if the row changed meanwhile
            except OSError as e:
                print(i, e)
            db("commit")
        time.sleep(0.5)
