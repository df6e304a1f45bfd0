# The commands differ, so only the fault-free runs show that the workers are equal.
services: [postgres]
prepare: psql -c "CREATE TABLE mails (id int PRIMARY KEY, email text, state text DEFAULT 'new', due timestamptz DEFAULT now())"
processes:
  east: python3 shop.py --name east
  west: python3 shop.py --name west
order: psql -c "INSERT INTO mails (id, email) VALUES ($N, '$EMAIL')"
expect: psql -Atc 'select email from mails'
quiet: 2s
within: 40s
