// Package sms has the limits that apply only to SMS. [Caps] bound the bill, and [Regions] pauses a country in which
// they do not arrive. Package provider sends them.
package sms
