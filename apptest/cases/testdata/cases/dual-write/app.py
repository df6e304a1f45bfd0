"""A shop on Postgres and Redis. DEFECT chooses what is wrong with it, unless FIXED=1:

commit-first   commits the order, and then puts its email into the queue
enqueue-first  puts the email into the queue inside the order's transaction
early-lookup   the same, and the worker drops a job whose order it does not find
send-in-web    commits the order, and then sends its email before it answers
ack-first      takes the job off the queue before the email is sent
retry-gap      after an error of the mail server, removes the job and then adds it again: it takes two faults to lose it
"""
import ctypes, http.server, os, signal, smtplib, socket, sys, time

DEFECT = "" if os.environ.get("FIXED") == "1" else os.environ["DEFECT"]
HAS_OUTBOX = DEFECT in ("", "ack-first", "retry-gap")
pq = ctypes.CDLL("libpq.so.5")
pq.PQconnectdb.restype = pq.PQexec.restype = ctypes.c_void_p
pq.PQgetvalue.restype = ctypes.c_char_p
connection = None


def sql(text):  # the first column; after an error, the next call connects again
    global connection
    connection = connection or ctypes.c_void_p(pq.PQconnectdb(b""))
    result = ctypes.c_void_p(pq.PQexec(connection, text.encode()))
    if pq.PQresultStatus(result) not in (1, 2):
        pq.PQfinish(connection)
        connection = None
        raise OSError("Postgres: " + text)
    return [pq.PQgetvalue(result, i, 0).decode() for i in range(pq.PQntuples(result))]


def redis(*words):
    with socket.create_connection((os.environ["REDIS_HOST"], int(os.environ["REDIS_PORT"]))) as c:
        c.sendall((f"*{len(words)}\r\n" + "".join(f"${len(str(w))}\r\n{w}\r\n" for w in words)).encode())
        reply = c.makefile()
        first = reply.readline()
        if first[:1] in ("", "-"):
            raise OSError("Redis: " + first)
        return reply.readline().strip() if first[0] == "$" and first[1] != "-" else None


def order(to):
    sql("begin")
    try:
        sql(f"insert into orders values ('{to}')")
        if DEFECT in ("enqueue-first", "early-lookup"):
            redis("lpush", "jobs", to)
        elif DEFECT not in ("commit-first", "send-in-web"):
            sql(f"insert into outbox values ('{to}')")
    except OSError:
        sql("rollback")
        raise
    sql("commit")
    if DEFECT == "commit-first":
        redis("lpush", "jobs", to)
    elif DEFECT == "send-in-web":
        send(to)


def send(to):
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as s:
        s.sendmail("shop@shop.test", to, f"To: {to}\r\nSubject: Your order\r\n\r\nThank you")


def relay():
    for to in sql("select email from outbox"):
        redis("lpush", "jobs", to)
        sql(f"delete from outbox where email = '{to}'")


def work():  # the only worker, so what it finds in "taken" is its own
    if DEFECT == "ack-first":
        to = redis("rpop", "jobs")
    else:
        to = redis("lindex", "taken", 0) or redis("rpoplpush", "jobs", "taken")
    if to and DEFECT == "early-lookup":
        time.sleep(1)  # usually enough for the commit
        if not sql(f"select email from orders where email = '{to}'"):
            return redis("lrem", "taken", 1, to)
    if to and HAS_OUTBOX and redis("get", "sent:" + to):  # the relay has queued it twice
        return redis("lrem", "taken", 1, to)
    if to:
        try:
            send(to)
        except OSError:
            if DEFECT == "retry-gap":
                redis("lrem", "taken", 1, to)
                redis("lpush", "jobs", to)
            elif os.environ["DEFECT"] == "retry-gap":
                redis("rpoplpush", "taken", "jobs")
            raise
        while HAS_OUTBOX and not succeeds(lambda: redis("set", "sent:" + to, 1)):
            time.sleep(0.1)
        while DEFECT != "ack-first" and not succeeds(lambda: redis("lrem", "taken", 1, to)):
            time.sleep(0.1)


def succeeds(do):
    try:
        do()
        return True
    except OSError as e:
        print(e, flush=True)
        return False


class Web(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def do_POST(self):
        to = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.send_response(201 if succeeds(lambda: order(to)) else 500)
        self.end_headers()


if sys.argv[1] == "prepare":
    sql("create table orders (email text primary key); create table outbox (email text)")
elif sys.argv[1] == "web":
    http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Web).serve_forever()
else:
    stop = []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(1))
    while not stop:
        succeeds(globals()[sys.argv[1]])
        time.sleep(0.1)
