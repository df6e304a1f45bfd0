// Makes each call of a JSON file at the same time, with default settings, and prints what the caller sees.
import { readFileSync } from 'node:fs';
import { setTimeout as after } from 'node:timers/promises';
import { SES } from '@aws-sdk/client-ses';
import { SESv2 } from '@aws-sdk/client-sesv2';
import sendgrid from '@sendgrid/mail';
import FormData from 'form-data';
import Mailgun from 'mailgun.js';
import { ServerClient } from 'postmark';
import twilio from 'twilio';

const from = 'shop@shop.test', subject = 'Your ticket', text = 'Thank you';
const content = { Subject: { Data: subject }, Body: { Text: { Data: text } } };
const entries = to => to.map(one => ({ Destination: { ToAddresses: [one] } }));
const letter = To => ({ From: from, To, Subject: subject, TextBody: text });
const read = path => JSON.parse(readFileSync(path, 'utf8'));
sendgrid.setApiKey('SG.dummy');

const single = {
  'SES v1': to => new SES().sendEmail({ Source: from, Destination: { ToAddresses: [to] }, Message: content }),
  'SES v2': to => new SESv2().sendEmail({ FromEmailAddress: from, Destination: { ToAddresses: [to] }, Content: { Simple: content } }),
  SendGrid: to => sendgrid.send({ from, to, subject, text }),
  Twilio: to => twilio('AC' + '0'.repeat(32), 'dummy').messages.create({ from: '+15005550006', to, body: text }),
  Mailgun: to => new Mailgun(FormData).client({ username: 'api', key: 'dummy' }).messages.create('shop.test', { from, to, subject, text }),
  Postmark: to => new ServerClient('dummy').sendEmail(letter(to)),
};
const batch = {
  'SES v1': async to => (await new SES().sendBulkTemplatedEmail({
    Source: from, Template: 'ticket', DefaultTemplateData: '{}', Destinations: entries(to),
  })).Status.map(r => r.Status),
  'SES v2': async to => (await new SESv2().sendBulkEmail({
    FromEmailAddress: from, DefaultContent: { Template: { TemplateName: 'ticket', TemplateData: '{}' } }, BulkEmailEntries: entries(to),
  })).BulkEmailEntryResults.map(r => r.Status),
  Postmark: async to => (await new ServerClient('dummy').sendEmailBatch(to.map(letter))).map(r => r.ErrorCode),
};

async function make(call) {
  const began = performance.now();
  try {
    call.Saw = call.To.length > 1 ? 'returns ' + (await batch[call.API](call.To)).join(', ') : (await single[call.API](call.To[0]), 'success');
  } catch (error) {
    const status = error.$metadata?.httpStatusCode ?? error.statusCode ?? error.status;
    call.Saw = `throws \`${[error.name, status || error.code].filter(Boolean).join(' ')}\``;
    console.error(call.To[0], error.message);
  }
  call.Seconds = (performance.now() - began) / 1000;
}

const calls = read(process.argv[2]), made = [];
for (const call of calls) {
  call.Version = read(`node_modules/${call.Package}/package.json`).version;
  made.push(make(call));
  await Promise.race([made.at(-1), after(1000)]); // so that the first use of an SDK does not delay the other calls
}
await Promise.race([Promise.all(made), after(1000 * process.argv[3])]);
process.stdout.write(JSON.stringify(calls), () => process.exit(0)); // some calls never end
