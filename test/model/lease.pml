/*
 * The lease bounds how long a broker serves unconfirmed requests after a takeover. src/cluster/lease.ts.
 *
 * Rule `leaseEndsInTime`: the owner holds no lease once LEASE_TICKS have passed since a takeover gave a partition a new leader.
 * The lease does not promise that there is only one leader. No takeover waits for it.
 *
 * Assumed: the owner's monotonic clock counts all real time, also while the process or its machine is paused. No two clocks are compared.
 * With -DGAP=CLOCK_STOPS the clock misses ticks, and the rule breaks.
 * Assumed: a poll of the metadata log renews the lease only if the owner was not fenced when it began. floor.pml checks that.
 *
 * The lease is the latest of its renewals, and each renewal rests on one request. So the model follows one request, which begins at any
 * time. Times are kept as ages in ticks, which stop at LEASE_TICKS.
 */
#ifndef LEASE_TICKS
#define LEASE_TICKS 1
#endif

/* Planted bugs. proofs.pml has more. */
mtype = {
  COUNTED_FROM_RESPONSE,  /* A renewal counts from the response, and not from the start of its request. */
  FAILED_CHECK_RENEWS,    /* A check renews the lease although it has not succeeded. */
  UNLISTED_HOLDER_RENEWS  /* The holder of a side that was only begun renews the lease. */
};

/* Goals. */
mtype = {
  RENEWED_BY_CHECK,        /* A poll or a check renews the lease. */
  RENEWED_BY_HOLDER,       /* A holder's response renews the lease. */
  HELD_BESIDE_NEW_LEADER,  /* The owner holds its lease while a partition has a new leader. */
  EXPIRED_AFTER_RENEWAL    /* A lease that was renewed ends. */
};

/* Gaps. */
mtype = {
  CLOCK_STOPS, /* The owner's clock does not count a pause. */
  /*
   * The log lists side 1, but the owner has not learned that. The holder of side 0 has not learned it either, and keeps responding.
   * A takeover seals only side 1. A check would ask both sides, but `confirmedAtMs` looks only at the side that the owner takes for listed.
   */
  FORMER_HOLDER_RENEWS
};

/* The names above must be declared before the steps that compare them. */
#include "proofs.pml"

bool leaseEndsInTime = true;

mtype = { NO_REQUEST, CHECK, TO_HOLDER, RENEWED, HOLDER_HEARD };
mtype request = NO_REQUEST;
bit holdersSide;  /* The side whose holder was asked. */
byte requestAge;  /* Since the request began, by the owner's clock. */
byte takeoverAge; /* Since a takeover first gave a partition a new leader, in real time. */

/* `isHeld`. Only the holder of the side that the owner takes for listed counts: `confirmedAtMs` of src/cluster/replicas/stream-sides.ts. */
#define IS_HELD_BY_HOLDER (request == HOLDER_HEARD && (holdersSide == OWNERS_SIDE || BUG == UNLISTED_HOLDER_RENEWS))
#define IS_HELD (isAlive && requestAge < LEASE_TICKS && (request == RENEWED || IS_HELD_BY_HOLDER))
#define IS_IN_GAP (request == HOLDER_HEARD && holdersSide < listed)

inline tick() {
  atomic {
    printf("time: a tick passes\n");
    if :: isTakenOver && takeoverAge < LEASE_TICKS -> takeoverAge++ :: else fi;
    if
    :: request != NO_REQUEST && requestAge < LEASE_TICKS -> requestAge++; reach(EXPIRED_AFTER_RENEWAL, request == RENEWED && !IS_HELD)
    :: request == NO_REQUEST || requestAge == LEASE_TICKS
    :: GAP == CLOCK_STOPS -> printf("time: the owner's clock has missed it\n")
    fi
  }
}

/*
 * `#renewByReplica`, which src/broker/wal/wire-fencing.ts runs for a side in a bucket. A poll of the log is a check that ends by `readLog`
 * (src/controller/log-poller.ts), and runs for every side.
 */
inline beginRenewal() {
  d_step { isAlive && request == NO_REQUEST -> printf("check: begins\n"); request = CHECK; beginCheck() }
}

inline renew() {
  d_step {
    request == CHECK && (IS_PROVED || BUG == FAILED_CHECK_RENEWS) ->
    printf("owner: renews its lease\n");
    request = RENEWED;
    isChecking = false;
    if :: BUG == COUNTED_FROM_RESPONSE -> requestAge = 0 :: else fi;
    reach(RENEWED_BY_CHECK, IS_HELD)
  }
}

/* src/cluster/replicas/stream-side.ts. Every request to a holder counts: the header, a commit or a `confirm`. */
inline askHolder(s) {
  d_step {
    request == NO_REQUEST && isHolder[s] && IS_FED(s) ->
    printf("owner: sends a request to the holder of side %d\n", s);
    request = TO_HOLDER;
    holdersSide = s
  }
}

/* `#answer` of the same file. */
inline noteHoldersResponse() {
  d_step {
    request == TO_HOLDER && (!isClosed[holdersSide] || BUG == SEALED_HOLDER_RESPONDS) ->
    printf("owner: the holder of side %d responds\n", holdersSide);
    request = HOLDER_HEARD;
    reach(RENEWED_BY_HOLDER, IS_HELD)
  }
}

/* src/api/fencing/answer-rules.ts. */
inline serve() {
  d_step {
    IS_HELD ->
    printf("owner: holds its lease, and serves a heartbeat\n");
    require(leaseEndsInTime, takeoverAge < LEASE_TICKS || IS_IN_GAP && GAP != FORMER_HOLDER_RENEWS);
    reach(HELD_BESIDE_NEW_LEADER, isTakenOver)
  }
}

/* A zone bucket may lose all its objects, and so its fence. That must not give the lease back to an owner that was taken over. */
inline loseObjects(s) {
  d_step {
    !isHolder[s] && EXISTS(s) && !isLost[s] && isTakenOver ->
    printf("side %d: the bucket loses all objects\n", s);
    isLost[s] = true;
    stored[s] = 0;
    fences[s] = 0
  }
}

active proctype Lease() {
  arePlacesChosen;
  do
  :: tick() :: serve()
  :: beginRenewal() :: stepOfCheck() :: renew()
  :: askHolder(0) :: askHolder(1) :: noteHoldersResponse()
  :: loseObjects(0) :: loseObjects(1)
  od
}
