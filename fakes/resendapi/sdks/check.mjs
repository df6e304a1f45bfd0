// Calls what applications call, with Resend's SDK, and checks the replies.
import assert from 'node:assert/strict';
import { on, once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Resend } from 'resend';

const resend = new Resend('re_test', { baseUrl: process.env.RESEND_URL });
const email = { from: 'shop@shop.test', to: ['ann@x.test'], subject: 'Your ticket', html: '<p>Hi</p>' };
const ok = async call => {
  const { data, error } = await call;
  assert.equal(error, null);
  return data;
};
const fails = async (call, name) => assert.equal((await call).error?.name, name);

const first = await ok(resend.emails.send(email, { idempotencyKey: 'ticket:1' }));
assert.deepEqual(await ok(resend.emails.send(email, { idempotencyKey: 'ticket:1' })), first, 'same key, same email');
await fails(resend.emails.send({ ...email, subject: 'x' }, { idempotencyKey: 'ticket:1' }), 'invalid_idempotent_request');
assert.equal((await ok(resend.emails.get(first.id))).last_event, 'delivered');
assert.equal((await ok(resend.batch.send([email, email]))).data.length, 2);
assert.equal((await ok(resend.emails.list({ limit: 2 }))).has_more, true);

const later = await ok(resend.emails.send({ ...email, scheduledAt: 'in 1 hour' }));
await ok(resend.emails.update({ id: later.id, scheduledAt: 'in 2 days' }));
await ok(resend.emails.cancel(later.id));
await fails(resend.emails.cancel(later.id), 'validation_error');

const control = `${process.env.RESEND_URL}/_control`;
const link = 'https://shop.test/reset?token=7f3a9c41d2';
await ok(resend.emails.send({ to: 'bob@x.test', template: { id: 'reset', variables: { LINK: link } } }));
assert.equal((await (await fetch(`${control}/wait?recipient=bob@x.test`)).json()).Link, link);

for (const scheduledAt of ['tomorrow at 9am', 'Friday at 3pm ET']) {
  await ok(resend.emails.send({ ...email, scheduledAt }));
}

const receiver = createServer().listen(0, '127.0.0.1');
await once(receiver, 'listening');
const requests = on(receiver, 'request', { signal: AbortSignal.timeout(120_000) });
const endpoint = `http://127.0.0.1:${receiver.address().port}/`;
const hook = await ok(resend.webhooks.create({ endpoint, events: ['email.delivered', 'email.bounced', 'topic.created'] }));
const webhookSecret = (await ok(resend.webhooks.get(hook.id))).signing_secret;
const nextEvent = async () => {
  const [request, response] = (await requests.next()).value;
  const payload = await text(request);
  response.end();
  const { 'svix-id': id, 'svix-timestamp': timestamp, 'svix-signature': signature } = request.headers;
  const event = resend.webhooks.verify({ payload, headers: { id, timestamp, signature }, webhookSecret });
  return [event.type, event.data.to];
};

const batch = await ok(resend.batch.send([{ ...email, to: ['ann@x.test', 'bounced@resend.dev'], scheduledAt: 'in 1 hour' }]));
assert.equal((await ok(resend.emails.get(batch.data[0].id))).last_event, 'scheduled');
assert.ok((await fetch(`${control}/clock`, { method: 'POST', body: '{"advance": "61m"}' })).ok);
assert.deepEqual(await nextEvent(), ['email.delivered', ['ann@x.test']]);
assert.deepEqual(await nextEvent(), ['email.bounced', ['bounced@resend.dev']]);
await ok(resend.webhooks.remove(hook.id));
receiver.close();
receiver.closeAllConnections();
console.log('the SDK and the fake agree');
