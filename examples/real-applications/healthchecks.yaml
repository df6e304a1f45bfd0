# Healthchecks 4.3. Copy this file into a checkout of that tag, install requirements.txt into venv,
# and run manage.py migrate.
env: {EMAIL_HOST: $SMTP_HOST, EMAIL_PORT: $SMTP_PORT, EMAIL_USE_TLS: "False"}
processes:
  sendalerts: venv/bin/python -u manage.py sendalerts --skip-checks
workload: |
  venv/bin/python manage.py shell -c "
  project = Project.objects.create(owner=User.objects.create(username='owner'))
  for n in range(20):
      check = Check.objects.create(project=project, name=f'job {n}')
      check.channel_set.create(project=project, kind='email', value=f'admin{n}@example.com', email_verified=True)
      check.ping('127.0.0.1', 'http', 'GET', '', b'', 'fail', None)"
