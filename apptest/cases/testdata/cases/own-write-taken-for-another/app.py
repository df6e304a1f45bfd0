"""Defect: the worker repeats a claim whose reply was lost, finds its own row, and leaves the email to "the other worker".

FIXED=1 stores who has claimed it. Model-written.
"""
import os, smtplib, sys, time, uuid
import psycopg

FIXED = os.environ.get("FIXED")
db = None


def run(sql, *values):
    """Repeats a statement after an error of the connection."""
    global db
    while True:
        try:
            db = db or psycopg.connect(os.environ["POSTGRES_URL"], autocommit=True, connect_timeout=5)
            return db.execute(sql, values or None)
        except psycopg.OperationalError as error:
            print("database:", error, flush=True)
            db = None
            time.sleep(0.2)


def claim(id):
    attempt = uuid.uuid4().hex
    inserted = run("INSERT INTO claims VALUES (%s, %s) ON CONFLICT DO NOTHING", id, attempt).rowcount
    if FIXED and not inserted:
        return run("SELECT FROM claims WHERE id = %s AND attempt = %s", id, attempt).rowcount
    return inserted


def send(id, to):
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", timeout=30) as smtp:
        smtp.sendmail("shop@shop.test", [to], f"From: shop@shop.test\r\nTo: {to}\r\nSubject: Order {id}\r\n\r\nThank you.\r\n")


if sys.argv[1] == "prepare":
    run("CREATE TABLE mails (id serial PRIMARY KEY, email text); CREATE TABLE claims (id int PRIMARY KEY, attempt text)")
if sys.argv[1] == "worker":
    while True:
        for id, email in run("SELECT id, email FROM mails ORDER BY id LIMIT 1").fetchall():
            if claim(id):
                send(id, email)
            run("DELETE FROM mails WHERE id = %s", id)
        time.sleep(0.1)
