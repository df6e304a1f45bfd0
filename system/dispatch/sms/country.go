package sms

import (
	"regexp"
	"strconv"

	"github.com/nyaruka/phonenumbers"
)

// callingCode matches the country code of an E.164 number, also an unassigned one. No code is a prefix of another.
var callingCode = regexp.MustCompile(`^\+([17]|2[07]|3[0-469]|4[013-9]|5[1-8]|6[0-6]|8[1246]|9[0-58]|\d{3})`)

// countryOf returns the region of a phone number. The main country of a calling code has the bare code, under which
// earlier releases store its pause: "+1" is the US, and "+1 CA" is Canada. A number that libphonenumber cannot
// place counts for the main country.
func countryOf(number string) string {
	code := callingCode.FindString(number)
	countries := countriesOf(code)
	if len(countries) < 2 {
		return code
	}
	parsed, err := phonenumbers.Parse(number, "")
	if err != nil {
		return code
	}
	if country := phonenumbers.GetRegionCodeForNumber(parsed); country != "" && country != countries[0] {
		return code + " " + country
	}
	return code
}

// countriesOf returns the countries that have a calling code such as "+1", the main one first.
func countriesOf(code string) []string {
	n, _ := strconv.Atoi(code) // anything else is 0, which no country has
	return phonenumbers.GetRegionCodesForCountryCode(n)
}

// RegionLabel names a region for people: "+1 US" for "+1", which other countries share.
func RegionLabel(region string) string {
	if countries := countriesOf(region); len(countries) > 1 {
		return region + " " + countries[0]
	}
	return region
}
