// Package watch has no code. Each of its packages reads the database at intervals, and raises an alert:
//
//	outage         when emails fail and none is accepted
//	lanelate       when a lane's messages wait too long
//	readerwatch    when the reader of Postfix's log fails
//	campaignwatch  when a large share of a campaign has failed
//
// They guarantee that all processes together raise one alert for an incident. They change no email.
//
// Terms (docs/glossary.md): lane, provider, UNKNOWN.
package watch
