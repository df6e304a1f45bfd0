"""A sender claims up to ten emails, and forgets the rest of them after a database error.

FIXED=1 puts claimed emails back before each round.
"""
import os, smtplib, subprocess, sys, time


def sql(text: str) -> list[list[str]]:
    done = subprocess.run(["psql", "-qAt", "-v", "ON_ERROR_STOP=1", "-c", text], check=True, capture_output=True, text=True)
    return [line.split("|") for line in done.stdout.splitlines()]


def send_batch() -> None:
    if os.environ.get("FIXED"):
        sql("update outbox set state = 'queued' where state = 'claimed'")
    batch = sql("""update outbox set state = 'claimed' where id in
                   (select id from outbox where state = 'queued' order by id limit 10) returning id, email, subject""")
    for number, email, subject in batch:
        with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=600) as smtp:
            smtp.sendmail("shop@shop.test", email, f"To: {email}\r\nSubject: {subject}\r\n\r\nThank you.")
        sql(f"update outbox set state = 'sent' where id = {number}")


if sys.argv[1] == "migrate":
    sql("create table outbox (id serial, email text, subject text, state text default 'queued')")
elif sys.argv[1] == "order":
    sql(f"insert into outbox (email, subject) values ('{sys.argv[3]}', 'Receipt {sys.argv[2]}')")

while sys.argv[1] == "worker":
    try:
        send_batch()
    except subprocess.CalledProcessError as error:
        print("database error:", error.stderr.strip(), flush=True)
    time.sleep(1)
