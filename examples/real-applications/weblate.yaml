# Weblate 2026.10.1. Install it and gunicorn with pip, and copy weblate_settings.py beside this file.
# The flow is a registration; Celery sends the link that creates the account.
env:
  DJANGO_SETTINGS_MODULE: weblate_settings
  PYTHONPATH: .
services: [postgres, redis]
prepare: weblate migrate
processes:
  worker: celery -A weblate.utils worker -c 2 -Q celery,notify,memory,translate,backup -l info
  web: {run: "gunicorn weblate.wsgi -b 127.0.0.1:$PORT", ready: "http://127.0.0.1:$PORT/healthz/"}
order: |
  jar=$RUN_DIR/cookies-$N url=127.0.0.1:$PORT/accounts/register/
  csrf=$(curl -fsS -c $jar $url | sed -n 's/.*name="csrfmiddlewaretoken" value="\([^"]*\)".*/\1/p' | head -1)
  curl -fsS -b $jar --data-urlencode "email=$EMAIL" -d "csrfmiddlewaretoken=$csrf&username=user$N&fullname=User+$N" \
    -o /dev/null -w '%{redirect_url}\n' $url | grep email-sent
failed-order-is-void: yes
open: |   # the link shows a form, which creates the account
  jar=$RUN_DIR/open-$N; rm -f $jar
  form=$(curl -fsS -c $jar "$LINK" | tr -d '\n' | grep -oP 'type="hidden"\s+name="\K[^"]*"\s+value="[^"]*' | sed 's/" *value="/=/' | paste -sd'&')
  curl -fsS -b $jar -d "$form" -o /dev/null -w '%{redirect_url}\n' "${LINK%%\?*}"
  psql -Atc "select 1 from weblate_auth_user where email = '$EMAIL'" | grep 1
