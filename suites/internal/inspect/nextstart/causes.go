package nextstart

import "github.com/vaultproof/vaultproof/pkg/conformance"

const doesNotStart = "Vault does not start with this configuration"

// The reasons for which Vault exits at startup, or never serves a client.
var (
	invalidFile  = conformance.Cause{ID: "invalid-configuration", Legacy: true}
	invalidValue = conformance.Cause{
		ID: "invalid-value", Blocks: conformance.BlocksRestarts,
		Problem: doesNotStart, Fix: "Correct the value.",
	}
	missingSetting = conformance.Cause{ID: "missing-setting", Problem: doesNotStart, Fix: "Add the setting to its stanza, or set its environment variable."}
	conflict       = conformance.Cause{ID: "conflicting-settings", Problem: doesNotStart, Fix: "Remove or change one of the settings."}
	unknownType    = conformance.Cause{ID: "unknown-type", Problem: doesNotStart, Fix: "Use a type that this edition of Vault supports."}
	severalSeals   = conformance.Cause{ID: "several-seals", Problem: doesNotStart, Fix: "Keep one seal. During a seal migration, set disabled = true in the old one."}
	readOnlyData   = conformance.Cause{
		ID: "read-only-data", Blocks: conformance.BlocksIfPending,
		Problem: "Vault cannot write to its data directory", Fix: "Mount a writable PVC at the storage path.",
	}
	cannotLockPages = conformance.Cause{
		ID: "mlock-not-permitted", Blocks: conformance.BlocksIfPending,
		Problem: "Vault cannot lock its memory", Fix: "Set disable_mlock = true, and disable swap on the nodes.",
	}
	notMounted = conformance.Cause{
		ID: "file-not-mounted", Blocks: conformance.BlocksIfPending,
		Problem: doesNotStart, Fix: "Mount the Secret that has the file, or correct the path.",
	}
	cannotWrite = conformance.Cause{
		ID: "read-only-path", Blocks: conformance.BlocksIfPending,
		Problem: "The pod cannot write a file that it needs",
		Fix:     "Mount an emptyDir at that directory, without readOnly, or write to another volume.",
	}
	notExecutable = conformance.Cause{
		ID: "script-not-executable", Blocks: conformance.BlocksIfPending,
		Problem: "The pod cannot run its script", Fix: "Set defaultMode: 0555 in the volume, or pass the script to sh.",
	}
	noListener = conformance.Cause{ID: "no-reachable-listener", Problem: "Clients cannot connect to Vault", Fix: `Add a TCP listener with address = "[::]:8200".`}
)

const (
	replaceVoters = "If Raft already has data, it keeps the old value, and the changed pod can lose its vote: take a snapshot, and " +
		"replace one standby at a time, with vault operator raft remove-peer and an empty volume. "
	nodeIDFix  = replaceVoters + "Set VAULT_RAFT_NODE_ID to the name of the StatefulSet's pod, or remove node_id so that Vault stores a generated ID with its data."
	addressFix = replaceVoters + "Set VAULT_CLUSTER_ADDR to the pod's DNS name in the headless Service, such as https://$(VAULT_K8S_POD_NAME).vault-internal:8201."
)

// The reasons for which the pods do not form a cluster, or do not return to it.
var (
	sharedNodeID   = conformance.Cause{ID: "shared-node-id", Problem: "All pods have the same Raft node ID", Fix: nodeIDFix}
	changingNodeID = conformance.Cause{ID: "changing-node-id", Problem: "The Raft node ID changes at every restart", Fix: nodeIDFix}
	sharedAddress  = conformance.Cause{
		ID: "shared-cluster-address", Blocks: conformance.BlocksRestarts,
		Problem: "The cluster address does not identify one pod", Fix: addressFix,
	}
	// forwardsToStandby is sharedAddress without Raft, where a restart does not make it worse.
	forwardsToStandby = conformance.Cause{ID: sharedAddress.ID, Problem: sharedAddress.Problem, Fix: addressFix}
	changingAddress   = conformance.Cause{
		ID: "changing-cluster-address", Blocks: conformance.BlocksRestarts,
		Problem: "The Raft address changes at every restart", Fix: addressFix,
	}
	unreachableAddress = conformance.Cause{
		ID: "unreachable-cluster-address", Blocks: conformance.BlocksRestarts,
		Problem: "The pods cannot reach each other at their cluster addresses", Fix: addressFix,
	}
	noClusterDNS = conformance.Cause{
		ID: "no-cluster-dns", Blocks: conformance.BlocksRestarts,
		Problem: "The pods cannot resolve each other's names",
		Fix:     "Set dnsPolicy to ClusterFirst, or to ClusterFirstWithHostNet with hostNetwork.",
	}
	wrongClusterPort = conformance.Cause{
		ID: "cluster-port", Blocks: conformance.BlocksRestarts,
		Problem: "Vault does not listen at its cluster address",
		Fix:     `Set cluster_address = "[::]:8201" in the listener, and use the same port in cluster_addr.`,
	}
	wrongAPIAddress = conformance.Cause{ID: "api-address", Problem: "Standbys redirect clients to an address that does not work", Fix: "Set VAULT_API_ADDR to a URL with the listener's scheme and a name in its certificate."}
	noVoters        = conformance.Cause{ID: "join-as-non-voter", Problem: "No pod that joins can vote", Fix: "Remove retry_join_as_non_voter, or run read replicas in a separate StatefulSet."}
	noClientCert    = conformance.Cause{ID: "join-without-client-certificate", Fix: "Set leader_client_cert_file and leader_client_key_file in each retry_join block."}
)

// The changes that a restart or a failover would apply, and that cannot be rolled back.
var (
	imageChanged = conformance.Cause{
		ID: "image-changed", Risk: conformance.RiskData, Problem: "The next restart or failover changes Vault's image",
		Fix: "Take a snapshot and finish the upgrade, for example with vaultproof upgrade run, or revert the image.",
	}
	sealMigration = conformance.Cause{
		ID: "seal-migration", Problem: "The next restart or failover migrates the seal",
		Fix: "Take a snapshot and finish the seal migration, or revert it.",
	}
)

// DataInPod means that the data is in memory, or on a volume that is deleted with its pod.
var DataInPod = conformance.Cause{ID: "data-in-pod", Legacy: true}

// The other reasons for which Vault loses its data.
var (
	claimsDeleted     = conformance.Cause{ID: "pvc-deleted", Problem: "Kubernetes deletes Vault's data automatically", Fix: "Set whenDeleted and whenScaled to Retain in persistentVolumeClaimRetentionPolicy."}
	dataOnNode        = conformance.Cause{ID: "data-on-host-path", Problem: "Vault's data does not move with its pod"}
	sharedData        = conformance.Cause{ID: "shared-data-directory", Risk: conformance.RiskOutage, Problem: "All pods use the same data directory"}
	changingDirectory = conformance.Cause{ID: "changing-data-directory", Problem: "A recreated pod gets a new data directory", Fix: "Use a fixed directory, or the name of the StatefulSet's pod."}
	dataWiped         = conformance.Cause{ID: "data-deleted-by-command", Problem: "A command of the pod deletes Vault's data", Fix: "Remove the command, or restrict it to files that are not Vault's data."}
)

// The ways in which the credentials of the seal or the storage are disclosed.
var (
	plainCredential = conformance.Cause{ID: "plaintext-credential", Problem: "A credential is stored in plain text outside a Secret", Fix: "Use workload identity, or pass the value from a Secret. Once every pod has restarted with a new credential, revoke the old one, because Git and Helm keep it. Revoking it earlier stops the seal or the storage."}
	unverified      = conformance.Cause{ID: "unverified-connection", Problem: "Vault does not verify the certificate of its seal or storage", Fix: "Enable verification, and configure the CA certificate of the server."}
	unencrypted     = conformance.Cause{ID: "unencrypted-connection", Problem: "Vault connects to its seal or storage without TLS", Fix: "Enable TLS on the server, and use it in the stanza."}
)

var forgedCertificate = conformance.Cause{
	ID: "forged-client-certificate", Problem: "Any client can claim another's TLS certificate", Fix: "Limit x_forwarded_for_authorized_addrs to the addresses of the proxy.",
}

var (
	claimsDeletedByJob = conformance.Cause{ID: "pvc-deleted-by-job", Problem: "A Job deletes Vault's data", Fix: "Remove the Job, or restrict it to other PVCs."}
	joinDenied         = conformance.Cause{ID: "join-denied-by-proxy-protocol", Fix: `Set proxy_protocol_behavior = "allow_authorized".`}
	joinWithoutPEM     = conformance.Cause{ID: "join-with-invalid-pem", Fix: "In each retry_join block, put a path in the setting that ends in _file, and only PEM text in the one that does not."}
	joinsUnknownPod    = conformance.Cause{ID: "join-to-unknown-pod", Fix: "Use the names of the StatefulSet's pods in leader_api_addr."}
)

// The ways in which a change of manifests breaks an existing Vault.
var (
	VolumeLost          = conformance.Cause{ID: "data-volume-lost", Risk: conformance.RiskData, Problem: "The pods lose the volume with Vault's data", Fix: "Revert the change, or move the data as a separate step."}
	AddressLost         = conformance.Cause{ID: "client-address-removed", Problem: "Existing clients lose their address", Fix: "Keep the old address until no client uses it, and then accept this finding."}
	otherDatabase       = conformance.Cause{ID: "backend-changed", Risk: conformance.RiskData, Problem: "A restarted pod would not find Vault's data", Fix: "Revert the change, or move the data as a separate step."}
	quorumLost          = conformance.Cause{ID: "raft-quorum-lost", Problem: "Raft loses its quorum", Fix: "First run vault operator raft remove-peer for each pod that the change removes, and then accept this finding."}
	otherNodeID         = conformance.Cause{ID: "raft-node-id-changed", Problem: "The pods do not return as the same Raft servers", Fix: rejoinFix}
	storedAddressLost   = conformance.Cause{ID: "raft-address-removed", Problem: "The Raft servers lose their connections", Fix: rejoinFix}
	clientsRejected     = conformance.Cause{ID: "client-protocol-changed", Problem: "Vault rejects its existing clients", Fix: "Add a listener on another port and move the clients to it, or change them at the same time and accept this finding."}
	certificateRejected = conformance.Cause{ID: "certificate-changed", Problem: "Existing clients reject the new certificate", Fix: "Keep the old names, and distribute a new CA before Vault uses it."}
)

const rejoinFix = "Revert the change. Or replace one pod at a time: run vault operator raft remove-peer, and let the pod join with an empty PVC."

// legacy marks a cause that an acceptance of the entire check covers.
func legacy(c conformance.Cause) conformance.Cause {
	c.Legacy = true
	return c
}

// The causes with their own Problem that each method reports, for [conformance.Explain].
var (
	// ConfigCauses are reported by [Start.CheckConfig] and [Start.CheckImage].
	ConfigCauses = conformance.Causes{
		invalidValue, missingSetting, conflict, unknownType, severalSeals, readOnlyData, cannotLockPages, cannotWrite,
		notExecutable, noListener, sharedNodeID, changingNodeID, imageChanged, sealMigration,
	}
	// FileCauses are reported by [Start.CheckFiles].
	FileCauses = conformance.Causes{notMounted}
	// PeerCauses are reported by [Start.CheckPeers].
	PeerCauses = conformance.Causes{
		sharedAddress, changingAddress, unreachableAddress, noClusterDNS, wrongClusterPort, wrongAPIAddress,
	}
	// JoinCauses are reported by [Start.CheckJoin].
	JoinCauses = conformance.Causes{noVoters, unreachableAddress, noClusterDNS}
	// DataCauses are reported by [Start.CheckData] and [Start.CheckJobs], or follow from [Start.DevMode].
	DataCauses = conformance.Causes{
		claimsDeleted, claimsDeletedByJob, dataOnNode, sharedData, changingDirectory, dataWiped, DevServer,
	}
	// CredentialCauses are reported by [Start.CheckCredentials].
	CredentialCauses = conformance.Causes{plainCredential, unverified, unencrypted, forgedCertificate}
	// UnsealerCauses are reported by [Unsealers.Check] and [Unsealers.CheckKeys].
	UnsealerCauses = conformance.Causes{
		unsealerDown, unsealerMissesPods, unsealerBlocked, unsealerDenied, keysDenied, TooFewKeys, volatileKeys,
		cannotConnect,
	}
	// ClientCauses are reported by [Start.CheckClients].
	ClientCauses = conformance.Causes{cannotConnect}
)
