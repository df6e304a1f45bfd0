"""An order passes through Kafka, RabbitMQ and MySQL. Defect, unless FIXED=1: each hop drops it after an error."""
import os, smtplib, sys, time

FIXED, TOPIC = os.environ.get("FIXED") == "1", os.environ["KAFKA_TOPIC"]


def attempt(action, *args):
    while True:
        try:
            return action(*args)
        except Exception as error:
            print(repr(error), flush=True)
            if not FIXED:
                return None
            time.sleep(0.1)


def sql(statement, *values):
    import pymysql
    settings = {name: os.environ["MYSQL_" + name.upper()] for name in ("host", "user", "password", "database")}
    with pymysql.connect(port=int(os.environ["MYSQL_PORT"]), autocommit=True, **settings) as db, db.cursor() as cursor:
        cursor.execute(statement, values)
        return cursor.fetchall()


def channel():
    import pika
    opened = pika.BlockingConnection(pika.URLParameters(os.environ["RABBITMQ_URL"])).channel()
    opened.confirm_delivery()
    return opened


def publish(to):
    opened = channel()
    opened.basic_publish("", "emails", to)
    opened.connection.close()


def relay():
    from kafka import KafkaProducer
    producer = KafkaProducer(bootstrap_servers=os.environ["KAFKA_BROKERS"], retries=0, enable_idempotence=False)
    while True:
        for (to,) in attempt(sql, "select email from orders where not relayed") or []:
            attempt(lambda: producer.send(TOPIC, to.encode(), partition=0).get())
            attempt(sql, "update orders set relayed = true where email = %s", to)
        time.sleep(0.2)


def bridge():
    from kafka import KafkaConsumer, TopicPartition
    consumer = KafkaConsumer(bootstrap_servers=os.environ["KAFKA_BROKERS"], auto_offset_reset="earliest")
    consumer.assign([TopicPartition(TOPIC, 0)])
    for record in consumer:
        attempt(publish, record.value)


def worker():
    for _, _, body in channel().consume("emails", auto_ack=True):
        to = body.decode()
        if attempt(sql, "update orders set claimed = true where email = %s", to) is not None:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as smtp:
                smtp.sendmail("shop@shop.test", to, f"To: {to}\r\nSubject: Your order\r\n\r\nThank you")


def prepare():
    sql("create table orders (email text, relayed bool default false, claimed bool default false)")
    channel().queue_declare("emails", durable=True)


def order():
    sql("insert into orders (email) values (%s)", os.environ["EMAIL"])


globals()[sys.argv[1]]()
