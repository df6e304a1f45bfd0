"""An order passes through Kafka, RabbitMQ and MySQL. Defect, unless FIXED=1: each hop drops it after an error."""
import os, smtplib, sys, time

FIXED, TOPIC = os.environ.get("FIXED") == "1", os.environ["KAFKA_TOPIC"]
SPOOL = os.path.join(os.environ["RUN_DIR"], "spool")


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
        for name in os.listdir(SPOOL):
            attempt(lambda: producer.send(TOPIC, name.encode(), partition=0).get())
            os.remove(os.path.join(SPOOL, name))
        time.sleep(0.1)


def bridge():
    from kafka import KafkaConsumer, TopicPartition
    consumer = KafkaConsumer(bootstrap_servers=os.environ["KAFKA_BROKERS"], auto_offset_reset="earliest")
    consumer.assign([TopicPartition(TOPIC, 0)])
    for record in consumer:
        attempt(publish, record.value)


def worker():
    for _, _, body in channel().consume("emails", auto_ack=True):
        to = body.decode()
        if attempt(sql, "insert into emails values (%s)", to) is not None:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as smtp:
                smtp.sendmail("shop@shop.test", to, f"To: {to}\r\nSubject: Your order\r\n\r\nThank you")


def prepare():
    os.mkdir(SPOOL)
    sql("create table emails (recipient text)")
    channel().queue_declare("emails", durable=True)


globals()[sys.argv[1]]()
