# How long an outage may last, by check: from the first failed to the first good
# operation through the active Service. The 95th percentile over the trials is held to it,
# of fewer than twenty the longest; where the usual outage has to be much shorter, so is the
# median of three or more. Copy this file, edit it and give it with -budgets to hold a target
# to other promises.
#
# "election" is the part of the time for which pods wait by raft's timers, before a follower asks
# for votes and before it asks again. It is for performance_multiplier = 1 in Vault's storage
# "raft", as the hardened stack has it: heartbeat and election timeout are 1 s times the
# multiplier, and each timer runs for one to two timeouts. With another multiplier, or with none,
# which is 5, that part counts as often; with another storage the lock of a dead pod has to run
# out instead. The median is for the stack's sidecar, which corrects labels; without one, or with
# a storage that pods ask for its lock from time to time, it may be longer. The report says how
# much and why. What is given with -budgets is held as it stands. A line there that
# names no median keeps ours, unless it allows longer outages than ours.

# A graceful delete hands over: Vault lets running requests end for 0.5 s before it steps
# down, the other pod needs a moment to take over, and the network of the cluster as much
# again to follow. 0.7 to 0.9 s is usual on two cores; kube-proxy with its default of one
# change a second adds up to 1 s. But raft may hand over to a pod that led before and has
# outlived both others since: its old connections to them are dead and it gets no vote. The
# stack sees that within a second and ends Vault, so that the others elect as after a SIGKILL
# (RES-02); Vault by itself is away for 11 s. Where nothing but stops happens that is one in
# twenty; in a run with all faults, after which every pod has led, it was one in five.
RES-01: 8s, median 2s, election 6s
# An eviction is a graceful delete, of a pod whose node is being emptied of others too.
RES-03: 8s, median 2s, election 6s
# The same eviction where the storage is not raft. With one pod the outage is only measured.
RES-15: 8s, median 2s, election 6s
# With raft's performance multiplier 1 a follower notices after 1 to 3 s that the
# active is gone (its timer looks every 1 to 2 s whether the last contact is older
# than 1 s). Then a round of 1 to 2 s is lost if the first to notice asks before the
# second has noticed too, and another if its connection to that one went stale when
# it restarted. 3 s is usual, 5.1 s was seen with both.
RES-02: 7s, election 6s
# The leader in the minority steps down after 2.5 s; the majority elects anew.
RES-05: 8s, election 6s
# The zone of the active is gone: as RES-05, with the API server and custody cut off too.
RES-06: 8s, election 6s
# A stopped process keeps its connections: clients wait for their timeout of 2 s besides
# the election.
RES-11: 8s, election 6s
# The active with a full disk gives up, another one takes over as after a kill.
RES-12: 8s, election 6s
# Election, fence, kube-proxy, and the 2 s timeout of what hung on dead connections.
RES-04: 8s, election 6s
# All pods at once: a start, three elections at most, and a fetch of shares each.
RES-08: 20s, election 6s
# From when the pods begin to be connected again: Chaos Mesh takes a second to do so, what
# raft sent into the void is sent again only after its timeouts (up to 10 s), and then an
# election.
RES-07: 15s, election 4s
# The worst that a walk may take is all pods at once; see RES-08. Of a fault that lasts,
# from when it begins to be undone.
RES-13: 20s, election 6s
# An outage that begins while no check does anything to Vault, such as one more election after a pod
# is back: as after a graceful delete (RES-01).
ACT-04: 8s, election 6s
# From the first SIGKILL until the label is off the crash-looping pod and the Service
# has the new active alone.
ACT-05: 5s, election 4s
# From the power-off until no ready endpoint is the dead pod: what clients wait for (RES-04), an
# election and 0.3 s for the fence, which comes with the new active pod. 3.5 to 5.5 s is usual.
ACT-06: 8s, election 6s
# From the successor's label until the cut-off pod is no endpoint; the fence has one
# round in it.
ACT-07: 1s
# From SIGKILL to another active pod, with the API server out of reach.
ACT-08: 5s, election 4s
# From the tampering until the counter of refused changes grew: some rounds of the fence.
ACT-09: 15s
ACT-10: 5s
ACT-11: 1s
# A client's timeout of 2 s and one round of kube-proxy.
ACT-12: 3s
# Nobody but the tenant may notice that its API server is gone; one stray operation on a
# busy machine is no outage.
TEN-08: 1s
# The worst of its faults, a zone cut off (RES-05), seen through the ingress.
TEN-11: 8s, election 6s
