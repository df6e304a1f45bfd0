# Alertmanager 0.25.0, from Debian's package.
prepare: |
  cat > $RUN_DIR/am.yml <<END
  global: {smtp_smarthost: "$SMTP_HOST:$SMTP_PORT", smtp_from: am@shop.example, smtp_require_tls: false}
  route: {receiver: owner, group_by: [alertname], group_wait: 1s, group_interval: 15s}
  receivers: [{name: owner, email_configs: [{to: "{{ .CommonAnnotations.owner }}"}]}]
  END
processes:
  alertmanager:
    run: prometheus-alertmanager --config.file=$RUN_DIR/am.yml --storage.path=$RUN_DIR --web.listen-address=127.0.0.1:$PORT --cluster.listen-address= --log.level=debug
    ready: http://127.0.0.1:$PORT/-/ready
order: amtool --alertmanager.url=http://127.0.0.1:$PORT alert add Down$N --annotation=owner=$EMAIL --end=2100-01-01T00:00:00Z
