"""A correct shop that writes each order to five servers, and responds with 500 if one of them returns an error."""
import http.server, os, smtplib

import kafka, pika, psycopg, pymysql, redis

env = os.environ
producer = kafka.KafkaProducer(bootstrap_servers=env["KAFKA_BROKERS"], retries=0, enable_idempotence=False)


def to_postgres(statement, *values):
    with psycopg.connect(env["POSTGRES_URL"], autocommit=True) as db:
        db.execute(statement, values)


def to_mysql(statement, *values):
    settings = {name: env["MYSQL_" + name.upper()] for name in ("host", "user", "password", "database")}
    with pymysql.connect(port=int(env["MYSQL_PORT"]), autocommit=True, **settings) as db:
        db.cursor().execute(statement, values)


def order(to):
    to_postgres("insert into orders values (%s)", to)
    to_mysql("insert into invoices values (%s)", to)
    with redis.Redis(env["REDIS_HOST"], int(env["REDIS_PORT"]), retry=None) as cache:
        cache.lpush("recent", to)
    producer.send(env["KAFKA_TOPIC"], to.encode(), partition=0).get()
    with pika.BlockingConnection(pika.URLParameters(env["RABBITMQ_URL"])) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("amq.fanout", "orders", to)
    with smtplib.SMTP(env["SMTP_HOST"], int(env["SMTP_PORT"]), "shop.test", 30) as smtp:
        smtp.sendmail("shop@shop.test", to, f"To: {to}\r\nSubject: Your order\r\n\r\nThank you")


class Web(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def do_POST(self):
        try:
            order(self.path[1:])
            self.send_response(201)
        except Exception as error:
            print(repr(error), flush=True)
            self.send_response(500)
        self.end_headers()


to_postgres("create table if not exists orders (email text)")
to_mysql("create table if not exists invoices (email text)")
http.server.HTTPServer(("127.0.0.1", int(env["PORT"])), Web).serve_forever()
