/*
 * A confirmed response is never stale. This model has no clock, because confirmations need none. src/storage/wal/confirmations.ts.
 *
 * Rule `confirmationIsTrue`: if a request is confirmed, no takeover had given a partition a new leader when the request arrived.
 *
 * One request arrives at any time. A check (proofs.pml) or a WAL commit confirms it, but only one that began after the arrival.
 */

/* Planted bugs. proofs.pml has more. */
mtype = {
  EARLIER_CHECK_COUNTS, /* A check that was running at the arrival confirms the request. */
  EARLIER_COMMIT_COUNTS /* A commit that was in flight at the arrival confirms the request. */
};

/* Goals. */
mtype = {
  CONFIRMED_BY_CHECK, /* A check confirms a request. */
  CONFIRMED_BY_COMMIT /* A commit confirms a request. */
};

/* The names above must be declared before the steps that compare them. */
#include "proofs.pml"

bool confirmationIsTrue = true;

bool hasArrived;
bool wasTakenOver; /* At the arrival. The owner does not know it. */
byte submittedAtArrival;

/* `noteArrival`. */
inline arrive() {
  d_step {
    !hasArrived && isAlive ->
    printf("request: arrives\n");
    hasArrived = true;
    wasTakenOver = isTakenOver;
    submittedAtArrival = (BUG == EARLIER_COMMIT_COUNTS -> released : submitted)
  }
}

/* `#call`. The code ignores a check whose number is not above the arrival's `callCount`, so the model leaves earlier checks out. */
inline call() {
  d_step {
    isAlive && !isChecking && (hasArrived || BUG == EARLIER_CHECK_COUNTS) ->
    printf("check: begins\n");
    beginCheck()
  }
}

/* The two halves of `#isConfirmed`. */
inline confirmByCheck() {
  d_step {
    hasArrived && IS_PROVED ->
    printf("request: is confirmed by the check\n");
    require(confirmationIsTrue, !wasTakenOver);
    reach(CONFIRMED_BY_CHECK, true)
  }
}

inline confirmByCommit() {
  d_step {
    hasArrived && released > submittedAtArrival ->
    printf("request: is confirmed by a commit\n");
    require(confirmationIsTrue, !wasTakenOver);
    reach(CONFIRMED_BY_COMMIT, true)
  }
}

active proctype Confirmations() {
  arePlacesChosen;
  do :: arrive() :: call() :: stepOfCheck() :: confirmByCheck() :: confirmByCommit() od
}
