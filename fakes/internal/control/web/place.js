'use strict';
// The reader's place in a list: a row, and its distance from the top. A scroll position would not do,
// because rows change their height when the viewer opens or closes.

/** The place in each entry of the browser's history, by its state. null is the top. */
const places = new Map();
let entry = null, place = null, shownList = '', returning = false;

const visibleList = () => [...document.querySelectorAll('.list')].find(list => list.clientHeight > 0);
const openID = () => route().message ?? route().row;
const distance = (row, list) => row.getBoundingClientRect().top - list.getBoundingClientRect().top;

/** Prefers the row that is being opened, and then the one that was open. */
function placeIn(list) {
  const inView = [...list.querySelectorAll('tbody tr')].filter(row => distance(row, list) > -row.offsetHeight && distance(row, list) < list.clientHeight);
  const row = inView.find(row => row.dataset.id === openID())
    ?? inView.find(row => row.classList.contains('open'))
    ?? (list.scrollTop > 0 ? inView[0] : null);
  return row && { list: shownList, id: row.dataset.id, distance: distance(row, list) };
}

/** Call it when the address has changed, and the page has not yet. */
function leavePlace() {
  const list = visibleList();
  if (list && !returning) place = placeIn(list);
  places.set(entry, place);
  if (history.state === null) history.replaceState(Math.random(), '');
  entry = history.state;
  if (places.has(entry)) place = places.get(entry);
  returning = true;
}

/** Call it when the viewer has opened or closed. */
function scrollToPlace() {
  const list = visibleList();
  const row = list && place?.list === shownList && [...list.querySelectorAll('tbody tr')].find(row => row.dataset.id === place.id);
  if (!row) return;
  list.scrollTop += distance(row, list) - place.distance;
  if (row.dataset.id === openID()) row.scrollIntoView({ block: 'nearest' });
}

/** Call it when a list is drawn. name tells it from other searches and pages. */
function returnToPlace(name) {
  if (name !== shownList) visibleList()?.scrollTo(0, 0);
  shownList = name;
  if (returning) scrollToPlace();
  returning = false;
}
