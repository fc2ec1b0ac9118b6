package iam

import (
	"strings"

	"apus/impl/iam/directory"
)

// action is an action of IAM on a kind of record.
type action struct {
	kind directory.Kind
	run  func(*call) (*result, error)
	traits
}

// traits say how an action treats its parameters.
type traits uint8

const (
	onAll     traits = 1 << iota // it is about all records of its kind, and names none
	onRoot                       // it can be about the user root
	onCaller                     // without UserName, it is about the caller
	takesTags                    // it stores the parameter Tags, which conditions may therefore test
	takesKeys                    // the same for TagKeys
)

func (t traits) has(one traits) bool { return t&one != 0 }

// actions returns all actions of IAM by name.
func actions() map[string]action {
	type table = map[string]func(*call) (*result, error)
	all := map[string]action{}
	// add registers actions on a kind of record. The noun replaces the "*" in their names: "List*s" becomes
	// "ListUsers".
	add := func(kind directory.Kind, noun string, runs table) {
		for name, run := range runs {
			all[strings.Replace(name, "*", noun, 1)] = action{kind: kind, run: run}
		}
	}
	for _, holders := range holderKinds {
		add(holders.Kind, holders.noun, table{
			"Get*": (*call).get, "List*s": (*call).list, "Delete*": (*call).delete,
			"Put*Policy": (*call).putInline, "Get*Policy": (*call).getInline, "Delete*Policy": (*call).deleteInline, "List*Policies": (*call).listInline,
			"Attach*Policy": (*call).attach, "Detach*Policy": (*call).detach, "ListAttached*Policies": (*call).listAttached,
		})
	}
	for kind, noun := range tagNouns {
		add(kind, noun, table{"Tag*": (*call).changeTags, "Untag*": (*call).changeTags, "List*Tags": (*call).listTags})
	}
	for name, list := range absentLists {
		all[name] = action{kind: list.kind, run: (*call).listNothing}
	}
	add(directory.Account, "Account", table{
		"Create*": (*call).createAccount, "Get*": (*call).getAccount, "Update*": (*call).updateAccount, "Delete*": (*call).deleteAccount, "List*s": (*call).listAccounts,
	})
	add(directory.User, "User", table{
		"Create*": (*call).createUser, "Update*": (*call).updateUser, "ListGroupsFor*": (*call).listGroupsOfUser,
		"CreateAccessKey": (*call).createKey, "ListAccessKeys": (*call).listKeys, "UpdateAccessKey": (*call).updateKey, "DeleteAccessKey": (*call).deleteKey,
		"GetLoginProfile": (*call).noLoginProfile, "DeleteLoginProfile": (*call).noLoginProfile,
	})
	add(directory.Group, "Group", table{
		"Create*": (*call).createGroup, "Get*": (*call).getGroup, "Update*": (*call).updateGroup, "Delete*": (*call).deleteGroup,
		"AddUserTo*": (*call).changeMembership, "RemoveUserFrom*": (*call).changeMembership,
	})
	add(directory.Role, "Role", table{
		"Create*": (*call).createRole, "Update*": (*call).updateRole, "Update*Description": (*call).updateRole, "UpdateAssume*Policy": (*call).updateTrust,
	})
	add(directory.Policy, "Policy", table{
		"Create*": (*call).createPolicy, "Get*": (*call).get, "Delete*": (*call).deletePolicy, "ListPolicies": (*call).listPolicies, "ListEntitiesFor*": (*call).listHolders,
		"Create*Version": (*call).createPolicyVersion, "Get*Version": (*call).getPolicyVersion, "Delete*Version": (*call).deletePolicyVersion,
		"List*Versions": (*call).listPolicyVersions, "SetDefault*Version": (*call).setDefaultVersion,
	})
	add(directory.Provider, "OpenIDConnectProvider", table{
		"Create*": (*call).createProvider, "Get*": (*call).getProvider, "List*s": (*call).listProviders, "Delete*": (*call).delete,
		"AddClientIDTo*": (*call).changeClientIDs, "RemoveClientIDFrom*": (*call).changeClientIDs,
	})
	mark := func(t traits, names string) {
		for name := range strings.FieldsSeq(names) {
			a := all[name]
			a.traits |= t
			all[name] = a
		}
	}
	mark(onAll, "ListUsers ListGroups ListRoles ListPolicies ListOpenIDConnectProviders ListVirtualMFADevices")
	mark(onRoot|onCaller, "GetUser CreateAccessKey ListAccessKeys UpdateAccessKey DeleteAccessKey")
	mark(onRoot|onCaller, "ListMFADevices ListSSHPublicKeys ListServiceSpecificCredentials ListSigningCertificates")
	for _, noun := range tagNouns {
		mark(takesTags, "Create"+noun+" Tag"+noun)
		mark(takesKeys, "Untag"+noun)
	}
	return all
}
