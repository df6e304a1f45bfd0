// Writes docs/img/*.png. run.sh makes the pages.
import puppeteer from 'puppeteer-core';

const [executablePath, demo, chaos, fake, support] = process.argv.slice(2);
const timeout = 180_000;
// As root, Chromium starts only without its sandbox. It opens no page but ours.
const browser = await puppeteer.launch({executablePath, timeout, args: process.getuid() === 0 ? ['--no-sandbox'] : []});
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(timeout);
  const show = async (url, viewport, selector) => {
    await page.setViewport(viewport);
    await page.goto(url);
    return page.waitForSelector(selector);
  };

  const finding = await show(demo, {width: 680, height: 900, deviceScaleFactor: 2}, '::-p-xpath(//section[contains(., "killed-before-storing")])');
  await finding.screenshot({path: 'docs/img/finding.png'});

  await show(chaos, {width: 1280, height: 1200}, 'table');
  const afterLegend = await page.$eval('main > .facts', facts => Math.floor(facts.getBoundingClientRect().top));
  await page.screenshot({path: 'docs/img/report.png', clip: {x: 0, y: 0, width: 1280, height: afterLegend}});

  // The README shows the assertions and the first chart.
  const assertions = await (await show(chaos, {width: 1080, height: 900, deviceScaleFactor: 2}, '.assertions')).boundingBox();
  const caption = await (await page.$('figcaption')).boundingBox();
  const top = assertions.y - 12;
  await page.screenshot({path: 'docs/img/flood.png', clip: {x: 0, y: top, width: 1080, height: caption.y - top}});

  await show(fake, {width: 1280, height: 560}, '#message-rows tr');
  await page.click('#message-rows tr');
  await page.locator('::-p-aria(Attempts[role="tab"])').click();
  await page.waitForSelector('.timeline');
  await page.screenshot({path: 'docs/img/fake.png'});

  await show(support, {width: 900, height: 290}, 'main');
  await page.screenshot({path: 'docs/img/support.png', fullPage: true});
} finally {
  await browser.close();
}
