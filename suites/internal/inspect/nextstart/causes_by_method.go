package nextstart

import "github.com/vaultproof/vaultproof/pkg/conformance"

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
