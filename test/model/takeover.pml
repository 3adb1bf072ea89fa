/*
 * No takeover and no move loses an acknowledged record. R1 to R8 are the rules of decision 17.
 *
 * Rule `noRecordIsLost`: if a partition has a new leader, all its acknowledged commits are in segment objects. So the former owner also
 * acknowledges no further commit that the new leader lacks.
 *
 * One owner writes COMMITS commits to its WAL. Commit c belongs to partition c % PARTITIONS, and its object in a bucket has the key c.
 * The WAL's replica is side 0, and the owner may switch to side 1. The owner never learns of a takeover. A takeover may begin at any time,
 * also while the owner is healthy. Any process may pause for any time, or for ever.
 *
 * Assumed: each change of the metadata log is one step, and is judged by the log's newest state. floor.pml checks that.
 */
#ifndef COMMITS
#define COMMITS 2
#endif
#ifndef PARTITIONS
#define PARTITIONS 2
#endif
#ifndef EVACUATORS
#define EVACUATORS 2
#endif
/* The place of each side: HOLDER, BUCKET or ANY. */
#ifndef SIDE_0
#define SIDE_0 ANY
#endif
#ifndef SIDE_1
#define SIDE_1 ANY
#endif
#if COMMITS > 3 || PARTITIONS > 2
#error "at most 3 commits and 2 partitions are modelled"
#endif
#include "common.pml"

/* Planted bugs. */
mtype = {
  NO_FENCE_OBJECT,      /* The seal of a bucket creates no object. */
  FENCE_SWEPT,          /* The sweep of a retired WAL deletes its fence. */
  SIDE_NOT_COMPARED,    /* The controller accepts a takeover of a side that is no longer listed. */
  NEW_SIDE_NOT_AWAITED, /* While a switch is proposed, acknowledgements wait only for the old side. */
  OLD_SIDE_NOT_AWAITED, /* While a switch is proposed, acknowledgements wait only for the new side. */
  HOLDER_NOT_SEALED,    /* A takeover reads a holder's replica that is still open. */
  DEVICE_OF_LIVE_OWNER, /* A takeover reads the device without its lock. */
  PROPOSED_BEFORE_COPY, /* The new side is proposed before it has the acknowledged commits. */
  EARLY_HAND_OVER       /* A planned move does not wait for the upload of the partition's tail. */
};

/* Goals. */
mtype = {
  RECORDS_RECOVERED,       /* A takeover of a running owner completes, and uploads an acknowledged commit. */
  TAKEOVER_AFTER_SWITCH,   /* The same, from side 1. */
  SECOND_ATTEMPT_COMPLETES /* The same, after one evacuator has fenced another. */
};

/* The steps of a switch. The three in the middle are `ChangeStep` of src/storage/wal/sides/remote-sides.ts. */
mtype = { NOT_BEGUN, COPYING, JOINING, PROPOSED, SWITCHED, GIVEN_UP };

/* The metadata log. */
#define OWNERS_EPOCH 1
byte epoch = OWNERS_EPOCH;
bit listed;       /* The number of the listed side. */
byte position;    /* The committed position. All commits below it are uploaded. */
byte uploaded;    /* The set of commits that are in segment objects. */
byte moved;       /* The set of partitions that have a new leader. */
bool isTakenOver; /* A takeover has given some partition a new leader. */
bool isRetired;

/* The owner. */
bool isAlive = true;
byte submitted; /* How many commits it has begun to write. */
byte released;  /* How many commits it has acknowledged. */
mtype change = NOT_BEGUN;

/* The sides, by number. */
bool isHolder[2];  /* The side is on another broker. Otherwise it is in a bucket. */
byte first[2];     /* The side's first commit. */
byte sent[2];      /* The commit that the owner sends next. */
byte stored[2];    /* The set of commits that the side has. */
byte durable[2];   /* The set of commits for which the owner has the side's response. */
byte fences[2];    /* In a bucket: the set of keys that have a fence. */
bool isWriting[2]; /* At a holder: a write to its device is in flight. */
bool isClosed[2];  /* At a holder: the replica is sealed. */
bool isFreed[2];   /* At a holder: the replica is erased. */
bool isLost[2];    /* In a bucket: all objects have vanished. That can lose records, so only lease.pml lets it happen. */

#define OF_PARTITION(p) (PARTITIONS == 1 -> BELOW(3) : (p == 0 -> ONLY(0) | ONLY(2) : ONLY(1)))
#define STAYS(p) (p < PARTITIONS && !HAS(moved, p))
#define EXISTS(s) (s == 0 || change != NOT_BEGUN)
#define IS_FED(s) (isAlive && EXISTS(s) && change != (s == 0 -> SWITCHED : GIVEN_UP))
#define IS_OBSOLETE(s) (s < listed || isRetired)
#define IS_DURABLE(s, c) (c < first[s] || HAS(durable[s], c))
#define IS_DURABLE_BELOW(s, c) INCLUDES(durable[s] | BELOW(first[s]), BELOW(c))
#define AWAITS_OLD_SIDE (change != SWITCHED && !(BUG == OLD_SIDE_NOT_AWAITED && change == PROPOSED))
#define AWAITS_NEW_SIDE (change == JOINING || change == SWITCHED || change == PROPOSED && BUG != NEW_SIDE_NOT_AWAITED)
#define NEXT_AT_HOLDER(s) (HAS(stored[s], 2) -> 3 : (HAS(stored[s], 1) -> 2 : (HAS(stored[s], 0) -> 1 : first[s])))

/* ---- The rule. ---- */

bool noRecordIsLost = true;

#define IS_COMPLETE(p) (!HAS(moved, p) || INCLUDES(uploaded, BELOW(released) & OF_PARTITION(p)))

inline checkRecords() {
  require(noRecordIsLost, IS_COMPLETE(0) && IS_COMPLETE(1) || isLost[0] || isLost[1])
}

/* ---- The owner writes. ---- */

/* src/storage/wal/group-commit-wal.ts. A partition that the owner has handed over takes no appends. */
inline submit() {
  d_step {
    isAlive && submitted < COMMITS && !HAS(handedOver, submitted % PARTITIONS) ->
    printf("owner: begins commit %d\n", submitted);
    submitted++
  }
}

/* src/storage/wal/sides/remote-sides.ts: `write` and `#copy`. */
inline send(s) {
  d_step {
    IS_FED(s) && sent[s] < submitted ->
    printf("owner: sends commit %d to side %d\n", sent[s], s);
    sent[s]++
  }
}

/*
 * src/storage/wal/sides/side-feed.ts. A holder responds only while its replica is open (src/cluster/replicas/owner-stream.ts). A response
 * that arrives late needs no step of its own, because the owner may take any time to act on a response.
 */
inline learnDurable(s, c) {
  d_step {
    IS_FED(s) && HAS(stored[s], c) && !HAS(durable[s], c) && !isClosed[s] ->
    printf("owner: learns that side %d has commit %d\n", s, c);
    ADD(durable[s], c)
  }
}

/* R2. src/storage/wal/sides/remote-sides.ts: `durableLsn` and `noteReleased`. */
inline acknowledge() {
  d_step {
    isAlive && released < submitted && (!AWAITS_OLD_SIDE || IS_DURABLE(0, released)) && (!AWAITS_NEW_SIDE || IS_DURABLE(1, released)) ->
    printf("owner: acknowledges commit %d\n", released);
    released++;
    checkRecords()
  }
}

/* src/controller/controller.ts: `applyChanges` rejects the change of an epoch that has ended. */
inline commitUpload() {
  d_step {
    epoch == OWNERS_EPOCH && position < released ->
    printf("log: commit %d is uploaded\n", position);
    ADD(uploaded, position);
    position++
  }
}

/* Decision 10. src/partition/hand-over.ts, and `handOver` of src/controller/evaluate.ts. */
inline handOver(p) {
  d_step {
    epoch == OWNERS_EPOCH && STAYS(p) && (INCLUDES(uploaded, BELOW(submitted) & OF_PARTITION(p)) || BUG == EARLY_HAND_OVER) ->
    printf("log: the owner hands partition %d over\n", p);
    ADD(moved, p);
    ADD(handedOver, p);
    checkRecords()
  }
}

/* ---- The owner switches from side 0 to side 1 (R5). src/storage/wal/sides/remote-sides.ts: `changeTo`. ---- */

/* The new side begins at the committed position that the owner knows. That may be `lag` commits behind the log. */
inline beginSwitch(lag) {
  d_step {
    isAlive && change == NOT_BEGUN && position >= lag ->
    change = COPYING;
    first[1] = position - lag;
    sent[1] = first[1];
    printf("owner: begins side 1 at commit %d\n", first[1])
  }
}

inline joinNewSide() {
  d_step { isAlive && change == COPYING -> printf("owner: waits for both sides from now on\n"); change = JOINING }
}

inline proposeNewSide() {
  d_step {
    isAlive && change == JOINING && (IS_DURABLE_BELOW(1, released) || BUG == PROPOSED_BEFORE_COPY) ->
    printf("owner: proposes side 1\n");
    change = PROPOSED
  }
}

/* src/controller/takeover-rules.ts: `setSide`. */
inline listNewSide() {
  d_step { change == PROPOSED && epoch == OWNERS_EPOCH && listed == 0 -> printf("log: lists side 1\n"); listed = 1 }
}

inline finishSwitch() {
  d_step {
    isAlive && change == PROPOSED && listed == 1 ->
    printf("owner: learns that side 1 is listed\n");
    change = SWITCHED;
    durable[0] = 0
  }
}

/* The new side has failed before the proposal, or the log has certainly rejected the proposal. */
inline giveUpSwitch() {
  d_step {
    isAlive && (change == COPYING || change == JOINING || change == PROPOSED && listed == 0) ->
    printf("owner: gives side 1 up\n");
    change = GIVEN_UP;
    durable[1] = 0
  }
}

/* ---- A side in a bucket. ---- */

/* src/storage/wal/sides/bucket-writer.ts. A conditional PUT lands at any later time, in any order, and again after a deletion. */
inline landPut(s, c) {
  d_step {
    !isHolder[s] && first[s] <= c && c < sent[s] && !HAS(stored[s] | fences[s], c) ->
    printf("side %d: the PUT of commit %d lands\n", s, c);
    ADD(stored[s], c)
  }
}

/* src/storage/wal/sides/bucket-trimmer.ts and src/controller/gc/wal-sweep.ts. Neither deletes a fence. */
inline deleteObject(s, c) {
  d_step {
    !isHolder[s] && (HAS(stored[s], c) && (c < position || IS_OBSOLETE(s)) || BUG == FENCE_SWEPT && HAS(fences[s], c) && isRetired) ->
    printf("side %d: key %d is deleted\n", s, c);
    REMOVE(stored[s], c);
    REMOVE(fences[s], c)
  }
}

/* ---- A side at a holder. src/cluster/replicas/held-replica.ts. ---- */

inline beginWrite(s) {
  d_step {
    isHolder[s] && !isClosed[s] && !isWriting[s] && NEXT_AT_HOLDER(s) < sent[s] ->
    printf("side %d: the holder begins a write\n", s);
    isWriting[s] = true
  }
}

/* A write that is in flight at the seal still ends. */
inline endWrite(s) {
  d_step {
    isWriting[s] ->
    printf("side %d: the holder has written commit %d\n", s, NEXT_AT_HOLDER(s));
    ADD(stored[s], NEXT_AT_HOLDER(s));
    isWriting[s] = false
  }
}

/* A replica that its holder finds at the start has no stream, so it is closed. */
inline restartHolder(s) {
  d_step { isHolder[s] && EXISTS(s) -> printf("side %d: the holder restarts\n", s); isClosed[s] = true; isWriting[s] = false }
}

/* src/cluster/replicas/region-holder.ts frees a replica that the log can never list again. */
inline freeReplica(s) {
  d_step {
    isHolder[s] && EXISTS(s) && (IS_OBSOLETE(s) || s > listed && (epoch != OWNERS_EPOCH || change == GIVEN_UP)) ->
    printf("side %d: the holder erases the replica\n", s);
    isFreed[s] = true;
    isClosed[s] = true;
    isWriting[s] = false;
    stored[s] = 0
  }
}

inline stepOfCommit(s, c) {
  if :: landPut(s, c) :: deleteObject(s, c) :: learnDurable(s, c) fi
}

inline stepOfSide(s) {
  if
  :: send(s)
  :: stepOfCommit(s, 0)
#if COMMITS > 1
  :: stepOfCommit(s, 1)
#endif
#if COMMITS > 2
  :: stepOfCommit(s, 2)
#endif
  :: beginWrite(s) :: endWrite(s) :: restartHolder(s) :: freeReplica(s)
  fi
}

mtype = { HOLDER, BUCKET, ANY };
bool arePlacesChosen;

active proctype OwnerAndSides() {
  byte handedOver; /* The set of partitions that the owner has handed over. */
  atomic {
    if :: SIDE_0 != BUCKET -> isHolder[0] = true :: SIDE_0 != HOLDER fi;
    if :: SIDE_1 != BUCKET -> isHolder[1] = true :: SIDE_1 != HOLDER fi;
    printf("side 0 is at a holder: %d, side 1 is at a holder: %d\n", isHolder[0], isHolder[1]);
    arePlacesChosen = true
  };
  do
  :: submit() :: acknowledge() :: commitUpload() :: handOver(0) :: handOver(1)
  :: beginSwitch(0) :: beginSwitch(1) :: joinNewSide() :: proposeNewSide() :: listNewSide() :: finishSwitch() :: giveUpSwitch()
  :: stepOfSide(0) :: stepOfSide(1)
  od
}

/* ---- A takeover. src/recovery/evacuation.ts. ---- */

byte begunTakeovers;

/* src/recovery/takeover-plan.ts. A free lock proves that the owner has ended. A holder seals its replica before the fence. */
inline planTakeover() {
  atomic {
    arePlacesChosen && !isRetired && _pid == begunTakeovers + 1 ->
    begunTakeovers++;
    myEpoch = epoch;
    if
    :: printf("evacuator %d: locks the device\n", _pid);
       readsDevice = true;
       if :: BUG != DEVICE_OF_LIVE_OWNER -> isAlive = false; durable[0] = 0; durable[1] = 0 :: else fi
    :: printf("evacuator %d: chooses side %d, and seals it if it is at a holder\n", _pid, listed);
       side = listed;
       if :: isHolder[side] && BUG != HOLDER_NOT_SEALED -> isClosed[side] = true :: else fi
    fi
  }
}

/* The fence. src/recovery/act-as-broker.ts, and `isClaimCurrent` of src/controller/takeover-rules.ts. A rejected evacuator stops here. */
inline register() {
  d_step {
    !isRetired && epoch == myEpoch && (readsDevice || !isWriting[side] && (side == listed || BUG == SIDE_NOT_COMPARED)) ->
    printf("log: evacuator %d registers, which is the fence\n", _pid);
    epoch++;
    myEpoch = epoch;
    key = position
  }
}

/* Values that are no longer needed are cleared, so that they do not multiply the states. */
inline endScan() {
  key = 0; side = 0; readsDevice = false
}

/* The device has every acknowledged commit (R2). It may have the others too. */
inline readDevice() {
  atomic {
    readsDevice ->
    printf("evacuator %d: reads the device\n", _pid);
    if :: found = BELOW(released) & ~BELOW(key) :: found = BELOW(submitted) & ~BELOW(key) fi;
    endScan()
  }
}

/* R6: an erased replica has no header, so it is unreachable and not empty. */
inline readHolder() {
  d_step {
    !readsDevice && isHolder[side] && !isFreed[side] ->
    printf("evacuator %d: reads the holder's replica\n", _pid);
    found = stored[side] & ~BELOW(key);
    endScan()
  }
}

/* src/storage/wal/sides/bucket-seal.ts: `#followKeys`. Each turn of the loop is one conditional PUT of the fence. */
inline sealBucket() {
  do
  :: d_step {
       !readsDevice && !isHolder[side] && HAS(stored[side], key) ->
       printf("evacuator %d: finds commit %d\n", _pid, key);
       ADD(found, key);
       key++
     }
  :: atomic {
       !readsDevice && !isHolder[side] && !HAS(stored[side], key) ->
       printf("evacuator %d: creates the fence at key %d\n", _pid, key);
       if :: BUG != NO_FENCE_OBJECT -> ADD(fences[side], key) :: else fi;
       endScan();
       break
     }
  od
}

/* src/recovery/evacuation-waves.ts. The committed position stays, so another attempt reads the same commits again. */
inline movePartition(p) {
  d_step {
    epoch == myEpoch && STAYS(p) ->
    printf("log: evacuator %d gives partition %d a new leader\n", _pid, p);
    uploaded = uploaded | (found & OF_PARTITION(p));
    ADD(moved, p);
    isTakenOver = true;
    checkRecords()
  }
}

/* src/controller/takeover-rules.ts: `retireWal`. */
inline retire() {
  d_step {
    epoch == myEpoch && moved == BELOW(PARTITIONS) && !isRetired ->
    printf("log: the WAL is retired\n");
    isRetired = true;
    reach(RECORDS_RECOVERED, isAlive && released > position);
    reach(TAKEOVER_AFTER_SWITCH, isAlive && released > position && listed == 1);
    reach(SECOND_ATTEMPT_COMPLETES, isAlive && released > position && epoch == OWNERS_EPOCH + 2)
  }
}

/* Evacuators run at the same time, and may read different sides. A later one fences an earlier one. */
active [EVACUATORS] proctype Evacuator() {
  byte myEpoch, key, found;
  bit side;
  bool readsDevice;
  planTakeover();
  register();
  if :: readDevice() :: readHolder() :: sealBucket() fi;
  do :: movePartition(0) :: movePartition(1) :: retire() od
}
