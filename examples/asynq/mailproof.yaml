services: [postgres, redis]
prepare: psql -c 'create table orders (id text primary key, email text)'
processes:
  worker: exec ./app worker
order: ./app order $N $EMAIL
expect: psql -Atc 'select email from orders'
within: 4m     # asynq tries again after 10 s and more, and gives a task of a killed worker to another one after one to three minutes
