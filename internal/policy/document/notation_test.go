package document_test

import (
	"strings"
	"testing"
)

func TestEveryFieldWithPathsGivesAdviceOnOtherNotations(t *testing.T) {
	for text, want := range map[string]string{
		doc("shop", "name: a, routes: ['/users/{id}']"):           "",
		doc("shop", "name: a, routes: ['GET /users/[id]']"):       `write "/users/*"`,
		doc("shop", "name: a, routes: ['ANY /users']"):            `as in "/users"`,
		doc("shop", "name: a, match: {path: '/**.{css,js}'}"):     `write "/**.css" and "/**.js"`,
		doc("shop", "name: a, match: {path: ['/files/*name']}"):   `write "/files/**"`,
		doc("shop", "name: a") + "templates: {path: ['/a/:id']}":  `write "/a/{name}"`,
		doc("shop", "name: a") + "templates: {path: ['/a/{id}']}": "",
		doc("shop", "name: a") + "templates: {topic: ['a/:id']}":  "",
	} {
		if got := parse(t, text).Warnings.Error(); (want == "") != (got == "") || !strings.Contains(got, want) {
			t.Errorf("%s\ngot %q, want %q", text, got, want)
		}
	}
}
