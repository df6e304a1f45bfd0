// Package postfixtest has one test: what an administrator does to a Postfix in a normal year, while notifyd or
// monolithd sends to it. Its files have the build tag postfix, because they need the namespaces and programs that
// postfix.sh prepares. Run it with "make postfix-maintenance".
package postfixtest
