// Runs the npm clients mailpit-api and mailhog against the server at $MAILPIT_URL.
import assert from 'node:assert/strict';
import mailhog from 'mailhog';
import { MailpitClient } from 'mailpit-api';

const url = new URL(process.env.MAILPIT_URL);
const mailpit = new MailpitClient(url.origin);
const email = {
  From: { Email: 'shop@x.test' }, To: [{ Email: 'ann@x.test', Name: 'Ann' }], Subject: 'Grüße', Text: 'Hello Ann', HTML: '<p>Hello Ann</p>',
};

await mailpit.deleteMessages();
const waiting = mailpit.waitForMessage({ query: 'to:ann@x.test' });
const { ID } = await mailpit.sendMessage({ ...email, Attachments: [{ Filename: 'a.txt', Content: btoa('file') }] });
const message = await waiting;
assert.equal(message.ID, ID);
assert.equal((await mailpit.getMessageSummary()).Subject, 'Grüße');
assert.equal(await (await mailpit.getMessageAttachment(ID, message.Attachments[0].PartID)).text(), 'file');
assert.deepEqual((await mailpit.getMessageHeaders(ID))['Return-Path'], ['<shop@x.test>']);
assert.match(await mailpit.getMessageSource(ID), /^To: .*ann@x.test/m);
assert.equal(await mailpit.renderMessageHTML(ID), email.HTML);
assert.equal(await mailpit.renderMessageText(ID), email.Text);
await mailpit.setReadStatus({ Read: false, IDs: [ID] });
assert.equal((await mailpit.getInfo()).Unread, 1);
await mailpit.setTags({ IDs: [ID], Tags: ['one', 'old name'] });
await mailpit.renameTag('old name', 'two');
await mailpit.deleteTag('one');
assert.deepEqual(await mailpit.getTags(), ['two']);
assert.equal((await mailpit.getConfiguration()).ChaosEnabled, true);
await mailpit.setChaosTriggers({ Recipient: { ErrorCode: 550, Probability: 50 } });
assert.equal((await mailpit.getChaosTriggers()).Recipient.Probability, 50);
await mailpit.setChaosTriggers();
await assert.rejects(mailpit.linkCheck(ID), /501/);
await mailpit.deleteMessagesBySearch({ query: 'tag:two' });
assert.equal((await mailpit.listMessages()).total, 0);

const hog = mailhog({ host: url.hostname, port: url.port });
await mailpit.sendMessage(email);
await mailpit.sendMessage({ ...email, To: [{ Email: 'bob@x.test' }] });
const latest = await hog.latestTo('ann@x.test');
assert.deepEqual([latest.subject, latest.text, latest.html], [email.Subject, email.Text, email.HTML]);
assert.match((await hog.latestFrom('shop@x.test')).to, /bob@x.test/);
assert.equal((await hog.search('hello ann')).total, 2);
assert.equal((await hog.deleteMessage(latest.ID)).statusCode, 200);
assert.equal((await hog.messages()).count, 1);
assert.equal((await hog.deleteAll()).statusCode, 200);
assert.equal((await hog.messages()).total, 0);
