"""Defect: the relay of an outbox keeps a position, so it skips a row that is committed after a later one.

POSITION is id, created (the timestamp of the last row, in whole seconds) or last-run. FIXED=1 marks each row instead.
An id is safe if orders cannot overtake each other (ORDERS=serial or locked), or if the relay waits for gaps (POSITION=gapless).
"""
import datetime, http.server, os, smtplib, sys, time

env = os.environ
POSITION = "mark" if env.get("FIXED") == "1" else env.get("POSITION", "id")
MYSQL, SECOND = "MYSQL_HOST" in env, datetime.timedelta(seconds=1)


def connect():
    if MYSQL:
        import pymysql
        return pymysql.connect(port=int(env["MYSQL_PORT"]), **{name: env["MYSQL_" + name.upper()] for name in ("host", "user", "password", "database")})
    import psycopg
    return psycopg.connect(env["POSTGRES_URL"])


def sql(db, statement, *values):
    with db.cursor() as cursor:
        cursor.execute(statement, values)
        return cursor.fetchall() if cursor.description else None


def migrate():
    with connect() as db:
        sql(db, "create table orders (email text)")
        sql(db, "create table outbox (id serial primary key, email text, created timestamp(0) null, sent bool default false)")
        sql(db, "create table stock (seats int)")
        sql(db, "insert into stock values (1000)")
        db.commit()


class Web(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if email := self.path[1:]:
            with connect() as db:
                if env.get("ORDERS") == "locked":
                    sql(db, "update stock set seats = seats - 1")
                sql(db, "insert into orders values (%s)", email)
                sql(db, "insert into outbox (email, created) values (%s, %s)", email, datetime.datetime.now().replace(microsecond=0))
                db.commit()
        self.send_response(200)
        self.end_headers()


def web():
    server = http.server.HTTPServer if env.get("ORDERS") == "serial" else http.server.ThreadingHTTPServer
    server(("127.0.0.1", int(env["PORT"])), Web).serve_forever()


def unsent(db, last_id, since):
    columns = "select id, email, created from outbox"
    if POSITION == "mark":
        return sql(db, columns + " where not sent order by id")
    if POSITION in ("id", "gapless"):
        return sql(db, columns + " where id > %s order by id", last_id)
    return sql(db, columns + " where created >= %s order by id", since)


def relay():
    db, last_id, since, done = connect(), 0, datetime.datetime(2000, 1, 1), set()
    while True:
        began = datetime.datetime.now()
        for id, email, created in unsent(db, last_id, since):
            if POSITION == "gapless" and id != last_id + 1:
                break
            if id in done:
                continue
            with smtplib.SMTP(env["SMTP_HOST"], int(env["SMTP_PORT"]), timeout=30) as smtp:
                smtp.sendmail("shop@shop.test", email, f"To: {email}\r\nSubject: Your order\r\n\r\nThank you, {email}.\r\n")
            if POSITION == "mark":
                sql(db, "update outbox set sent = true where id = %s", id)
            db.commit()
            done.add(id)
            last_id, since = id, created
        db.commit()
        if POSITION == "last-run":
            since = began - 2 * SECOND  # for the rounding, and for an ordinary transaction
        time.sleep(float(env.get("POLL", 0.2)))


globals()[sys.argv[1]]()
