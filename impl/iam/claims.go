package iam

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"

	"apus/impl/s3/accesspolicy"
)

// webClaims holds the claims of an ID token as condition values, by their names in lower case.
type webClaims map[string]claimValue

// claimValue is the value of a claim. The zero value is that of an absent one.
type claimValue struct {
	values  []string
	unknown bool
}

// values returns the values of a claim as [accesspolicy.Request.Value] does.
func (w webClaims) values(name string) ([]string, error) {
	if w[name].unknown {
		return nil, accesspolicy.ErrUnknown
	}
	return w[name].values, nil
}

// readClaims returns the claims of a verified ID token, and the client to which it was issued, which must be among the
// provider's clientIDs. As at Amazon, the client is the claim azp if the token has one, and otherwise is taken from
// aud. In the result, the keys aud and app_id have that client, and oaud has the token's original aud.
func readClaims(id *oidc.IDToken, clientIDs []string) (_ webClaims, clientID string, err error) {
	var text json.RawMessage
	var raw map[string]any
	if err = id.Claims(&text); err == nil {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		err = d.Decode(&raw)
	}
	party, isText := raw["azp"].(string)
	if err != nil || !isText && raw["azp"] != nil {
		return nil, "", invalidToken("The token's claims are invalid.")
	}
	clients := id.Audience
	if party != "" {
		clients = []string{party}
	}
	i := slices.IndexFunc(clients, func(client string) bool { return slices.Contains(clientIDs, client) })
	if i < 0 || id.Subject == "" {
		return nil, "", invalidToken("The token must have a subject, and a client ID of the provider in azp or, without that claim, in aud; it has %.200q.", strings.Join(clients, " "))
	}
	w := foldClaims(raw)
	for _, name := range unreliableClaims(raw) {
		w[strings.ToLower(name)] = claimValue{unknown: true}
	}
	w["aud"], w["app_id"], w["oaud"] = claimValue{values: clients[i : i+1]}, claimValue{values: clients[i : i+1]}, claimValue{values: id.Audience}
	return w, clients[i], nil
}

// foldClaims converts the names of claims to lower case, because condition keys are case-insensitive. If several claims
// differ only in case, the one in lower case wins, so that "SUB" cannot replace "sub". If none of them is in lower
// case, the value is unknown.
func foldClaims(raw map[string]any) webClaims {
	w := webClaims{}
	for name, value := range raw {
		folded := strings.ToLower(name)
		_, hasLowerCase := raw[folded]
		switch _, seen := w[folded]; {
		case hasLowerCase && name != folded:
		case seen:
			w[folded] = claimValue{unknown: true}
		default:
			w[folded] = valueOfClaim(value)
		}
	}
	return w
}

// exactNumber matches the numbers that have one spelling, and that numeric conditions compare without rounding.
var exactNumber = regexp.MustCompile(`^-?\d{1,15}$`)

// valueOfClaim converts the JSON value of a claim, or each element of a list, to the strings that conditions compare.
// The result is unknown if it has an object, a nested list, or a number that exactNumber does not match.
func valueOfClaim(value any) (out claimValue) {
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	for _, element := range list {
		switch v := element.(type) {
		case nil:
		case string:
			out.values = append(out.values, v)
		case bool:
			out.values = append(out.values, strconv.FormatBool(v))
		case json.Number:
			out.values, out.unknown = append(out.values, v.String()), out.unknown || !exactNumber.MatchString(v.String())
		default:
			out.unknown = true
		}
	}
	return out
}

// unreliableClaims returns the claims that the provider has not verified, or whose values are not in the token.
func unreliableClaims(raw map[string]any) (names []string) {
	for _, name := range [...]string{"email", "phone_number"} {
		if verified, ok := raw[name+"_verified"]; ok && fmt.Sprint(verified) != "true" {
			names = append(names, name)
		}
	}
	distributed, _ := raw["_claim_names"].(map[string]any)
	for name := range distributed {
		names = append(names, name)
	}
	if raw["hasgroups"] != nil && raw["groups"] == nil { // Microsoft Entra ID has omitted them because there are too many
		names = append(names, "groups")
	}
	return names
}
