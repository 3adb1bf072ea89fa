/*
 * The check by which the owner proves that no takeover had given a partition a new leader when the check began. confirmations.pml and
 * lease.pml use it. Its steps run beside all steps of takeover.pml.
 *
 * A check succeeds if the metadata log shows no fence, or if every side that the log may list is unsealed. A check that fails, or gets no
 * response, simply never ends. Checks only read, so one at a time shows all that overlapping checks could do.
 *
 * Assumed: a read of the log succeeds only if the owner was not fenced when it began. floor.pml checks that.
 */
#ifndef COMMITS
#define COMMITS 1
#endif
#ifndef PARTITIONS
#define PARTITIONS 1
#endif
#ifndef EVACUATORS
#define EVACUATORS 1
#endif

/* Planted bugs. */
mtype = {
  NEW_SIDE_NOT_ASKED,     /* While a switch is proposed, the check asks only the old side. */
  SEALED_HOLDER_RESPONDS, /* A holder confirms a replica that it has sealed. */
  OPEN_PUTS_NOT_AWAITED,  /* The check of a bucket does not wait for the owner's PUTs. */
  NEXT_KEY_NOT_READ,      /* The check of a bucket does not look for a fence at the next key. */
  HEADER_NOT_READ,        /* The check of a bucket does not read the header. */
  HEADER_READ_FIRST       /* The check of a bucket reads the header at the same time as the next key. */
};

/* Goals. */
mtype = {
  PROVED_BY_HOLDER, /* A holder's response completes a check. */
  PROVED_BY_BUCKET  /* The reads of a bucket complete a check, after the owner has written to it. */
};

/* The names above must be declared before the steps that compare them. */
#include "takeover.pml"

/* What a check may still wait for. */
#define RESPONSE 0
#define OPEN_PUTS 1
#define NEXT_KEY 2
#define HEADER 3

bool isChecking;
byte awaited[2]; /* By side: the set of things that the check still waits for. */
byte nextKey[2]; /* By side in a bucket: the key of the owner's next object when the check began. */

/* The side that the owner takes for the listed one. */
#define OWNERS_SIDE (change == SWITCHED -> 1 : 0)
#define IS_PROVED (isChecking && awaited[0] == 0 && awaited[1] == 0)

/* src/storage/wal/sides/bucket-side.ts and src/cluster/replicas/stream-side.ts: `confirm`. */
inline askSide(s) {
  if
  :: isHolder[s] -> ADD(awaited[s], RESPONSE)
  :: else ->
     nextKey[s] = sent[s];
     if :: BUG != OPEN_PUTS_NOT_AWAITED -> ADD(awaited[s], OPEN_PUTS) :: else fi;
     if :: BUG != NEXT_KEY_NOT_READ -> ADD(awaited[s], NEXT_KEY) :: else fi;
     if :: BUG != HEADER_NOT_READ -> ADD(awaited[s], HEADER) :: else fi
  fi
}

/* src/storage/wal/sides/remote-sides.ts: `#confirmOnce`. */
inline beginCheck() {
  isChecking = true;
  if :: change != SWITCHED -> askSide(0) :: else fi;
  if :: change == SWITCHED || change == PROPOSED && BUG != NEW_SIDE_NOT_ASKED -> askSide(1) :: else fi
}

/* src/cluster/replicas/owner-stream.ts. */
inline hearHolder(s) {
  d_step {
    HAS(awaited[s], RESPONSE) && (!isClosed[s] || BUG == SEALED_HOLDER_RESPONDS) ->
    printf("check: the holder of side %d responds\n", s);
    REMOVE(awaited[s], RESPONSE);
    reach(PROVED_BY_HOLDER, IS_PROVED)
  }
}

/* The next three steps are src/storage/wal/sides/seal-check.ts. A PUT that has met a fence never becomes durable. */
inline awaitOpenPuts(s) {
  d_step {
    HAS(awaited[s], OPEN_PUTS) && IS_DURABLE_BELOW(s, nextKey[s]) ->
    printf("check: all PUTs to side %d below key %d have succeeded\n", s, nextKey[s]);
    REMOVE(awaited[s], OPEN_PUTS)
  }
}

inline readNextKey(s) {
  d_step {
    HAS(awaited[s], NEXT_KEY) && !HAS(fences[s], nextKey[s]) ->
    printf("check: key %d of side %d has no fence\n", nextKey[s], s);
    REMOVE(awaited[s], NEXT_KEY)
  }
}

inline readHeader(s) {
  d_step {
    (awaited[s] == ONLY(HEADER) || HAS(awaited[s], HEADER) && BUG == HEADER_READ_FIRST) && !isLost[s] ->
    printf("check: side %d has its header\n", s);
    REMOVE(awaited[s], HEADER);
    if :: awaited[s] == 0 -> nextKey[s] = 0 :: else fi;
    reach(PROVED_BY_BUCKET, IS_PROVED && released > 0)
  }
}

/* `confirmSides` of src/broker/wal/wire-fencing.ts asks the log too. For a side in the cluster's bucket, it is the only check. */
inline readLog() {
  d_step {
    isChecking && epoch == OWNERS_EPOCH ->
    printf("check: the log shows no fence\n");
    awaited[0] = 0; awaited[1] = 0; nextKey[0] = 0; nextKey[1] = 0
  }
}

inline stepOfCheck() {
  if
  :: hearHolder(0) :: awaitOpenPuts(0) :: readNextKey(0) :: readHeader(0)
  :: hearHolder(1) :: awaitOpenPuts(1) :: readNextKey(1) :: readHeader(1)
  :: readLog()
  fi
}
