/*
 * The metadata log has one history, although its old entries (slots) are deleted. Decision 4.
 *
 * A conditional PUT succeeds again in a deleted slot, and a deleted slot looks like the end of the log. The check of the floor must make
 * both harmless. The model follows one broker, which writes and reads at the same time, and may pause between any two requests. It is
 * either the owner of a WAL, which commits uploads until it learns of its fence, or the broker that writes that fence.
 *
 * The other brokers follow the same rules, so all that they can do is to create the next slot or a deleted one. They also prune the log.
 *
 * Rule `winnerIsFirst`: a writer that takes its slot for won has created that slot first. So a fence that counts is in the log.
 * Rule `readerAppliesTheLog`: a reader applies only the entry that was created first in its slot.
 * Rule `nothingFollowsTheFence`: the log has no change of the owner after its fence.
 * Rule `confirmationIsTrue`: if a read to the end shows no fence, the log had none when the read began.
 * Rule `renewalIsTrue`: if a poll renews the lease, the log had no fence when the poll began.
 * Rule `floorCheckCatchesUp`: after a poll has checked the floor, the broker needs no slot that was below the floor before.
 *
 * Assumed: each request to the bucket takes effect at one moment, and every later request sees it. Snapshots are complete and correct.
 */
#ifndef SLOTS
#define SLOTS 3
#endif
#include "common.pml"

/* Planted bugs. */
mtype = {
  WRITER_SKIPS_FLOOR,       /* A writer does not read the floor. */
  WRITER_READS_FLOOR_FIRST, /* A writer reads the floor before its PUT. */
  NONCE_NOT_COMPARED,       /* A writer that finds its slot taken takes the entry for its own. */
  STALE_DRAFT_PROPOSED,     /* A change that was judged by an older image goes into the next free slot. */
  READER_READS_FLOOR_FIRST, /* A reader reads the floor before it fetches the slots. */
  FULL_WINDOW_TRUSTED,      /* A reader that has found all slots that it asked for does not read the floor. */
  CONFIRMATION_SKIPS_FLOOR, /* A confirmation takes a missing slot for the end without reading the floor. */
  DELETED_BEFORE_FLOOR,     /* A pruner deletes slots before it has raised the floor. */
  FLOOR_OVERWRITTEN,        /* The floor is one object, which a delayed PUT can lower. */
  HEAD_RENEWS,              /* A poll that finds the next slot missing renews the lease, without reading the floor. */
  PREVIEW_NOT_COMPARED,     /* A slow poll renews the lease without looking for the fence in the newest slot. */
  FLOOR_CHECK_OFF_BY_ONE    /* The poll of the floor overlooks that exactly the next slot is obsolete. */
};

/* Goals. */
mtype = {
  FENCE_SLOT_RECREATED, /* The fence's slot is deleted, the owner's PUT succeeds there, and the owner takes its write for lost. */
  FALSE_FENCE_LOST,     /* The PUT of a fence succeeds in a deleted slot, and its writer takes it for lost. */
  FENCE_FROM_SNAPSHOT,  /* The owner learns of its fence from a snapshot. */
  LEASE_RENEWED         /* A poll applies a slot, and renews the lease. */
};

bool winnerIsFirst = true, readerAppliesTheLog = true, nothingFollowsTheFence = true;
bool confirmationIsTrue = true, renewalIsTrue = true, floorCheckCatchesUp = true;

#define MISSING 0
/* The entries. This broker writes the first two. The kind of an entry also serves as its nonce. */
mtype = { UPLOAD, OWN_FENCE, OTHERS_FENCE, OTHERS_CHANGE, STALE_ENTRY };

/* The bucket. A reader fetches up to two slots beyond the last. */
mtype object[SLOTS + 3];
byte floor = 1;

/* The true log, which no broker sees. */
mtype history[SLOTS + 3]; /* By slot: the entry that was created there first. */
byte lastSlot;
byte fenceSlot;           /* 0: there is no fence yet. */

/* This broker. */
mtype entry;   /* What it writes: UPLOAD if it is the owner, and otherwise OWN_FENCE. */
byte image;    /* The last slot that it has applied. */
bool isInTurn; /* Its write is running. Nothing else changes its image meanwhile: `#inTurn`. */

#define SHOWS_FENCE (fenceSlot != 0 && fenceSlot <= image)

/* A conditional PUT has found `slot` free. */
inline create(created) {
  object[slot] = created;
  if
  :: slot > lastSlot ->
     require(nothingFollowsTheFence, created != UPLOAD || fenceSlot == 0);
     history[slot] = created;
     lastSlot = slot;
     if :: created == OWN_FENCE || created == OTHERS_FENCE -> fenceSlot = slot :: else fi
  :: else
  fi
}

/* ---- Writing. `propose` of src/metadata/log/metadata-log.ts, and src/metadata/log/slot-writer.ts. ---- */

/* src/controller/controller.ts judges a change by its image, and drafts the next slot. */
inline draft() {
  d_step {
    image < SLOTS && !SHOWS_FENCE ->
    slot = image + 1;
    printf("writer: drafts %e for slot %d\n", entry, slot)
  }
}

/* A draft is lost at once if a read has changed the image since. */
inline takeTurn() {
  d_step {
    if :: BUG == STALE_DRAFT_PROPOSED && image < SLOTS -> slot = image + 1 :: else fi;
    if :: slot == image + 1 -> isInTurn = true :: else -> slot = 0 fi;
    if :: BUG == WRITER_READS_FLOOR_FIRST -> floorSeen = floor :: else fi
  }
}

inline put() {
  d_step {
    isOurs = object[slot] == MISSING;
    printf("writer: PUT of slot %d, created: %d\n", slot, isOurs);
    if :: isOurs -> create(entry) :: else fi
  }
}

/* The slot exists. This writer's earlier PUT may have created it. */
inline compareNonce() {
  d_step {
    printf("writer: reads slot %d back\n", slot);
    isOurs = object[slot] == entry || object[slot] != MISSING && BUG == NONCE_NOT_COMPARED
  }
}

inline decide() {
  d_step {
    if :: BUG != WRITER_READS_FLOOR_FIRST && BUG != WRITER_SKIPS_FLOOR -> floorSeen = floor :: else fi;
    if
    :: isOurs && slot >= floorSeen ->
       printf("writer: has won slot %d\n", slot);
       require(winnerIsFirst, history[slot] == entry);
       image = slot
    :: else ->
       printf("writer: has lost slot %d\n", slot);
       reach(FENCE_SLOT_RECREATED, isOurs && entry == UPLOAD && slot == fenceSlot);
       reach(FALSE_FENCE_LOST, isOurs && entry == OWN_FENCE && history[slot] != OWN_FENCE)
    fi;
    isInTurn = false; slot = 0; isOurs = false; floorSeen = 0
  }
}

inline write() {
  put();
  do
  :: put() /* The response was lost, so the PUT is sent again. */
  :: atomic { !isOurs -> compareNonce(); break }
  :: atomic { isOurs -> break }
  od;
  decide()
}

/* ---- Reading. `#readToEnd` of src/metadata/log/metadata-log.ts, with a window of two slots. ---- */

#define FOUND_COUNT (found[0] == MISSING -> 0 : (found[1] == MISSING -> 1 : 2))
#define LAST_FOUND (first + FOUND_COUNT - 1)

inline fetch(i) {
  found[i] = object[first + i];
  printf("reader: GET of slot %d, found: %d\n", first + i, found[i] != MISSING)
}

/* The GETs of a window run at once, so the bucket serves them in either order. */
inline fetchWindow() {
  atomic {
    first = image + 1;
    found[0] = MISSING; found[1] = MISSING;
    floorSeen = (BUG == READER_READS_FLOOR_FIRST -> floor : 0)
  };
  if
  :: d_step { fetch(0) }; d_step { fetch(1) }
  :: d_step { fetch(1) }; d_step { fetch(0) }
  fi
}

inline readFloor() {
  d_step {
    if :: BUG != READER_READS_FLOOR_FIRST && !(BUG == FULL_WINDOW_TRUSTED && FOUND_COUNT == 2) -> floorSeen = floor :: else fi;
    printf("reader: knows the floor %d\n", floorSeen)
  }
}

/* `#reload`. It loads the snapshot of the slot just below the floor, or a newer one. */
inline reload() {
  atomic {
    !isInTurn ->
    if
    :: floorSeen > image + 1 ->
       if :: image = floorSeen - 1 :: image = lastSlot fi;
       printf("reader: loads the snapshot of slot %d\n", image);
       reach(FENCE_FROM_SNAPSHOT, SHOWS_FENCE && object[fenceSlot] == MISSING)
    :: else
    fi;
    first = 0; found[0] = MISSING; found[1] = MISSING; floorSeen = 0
  }
}

/* Slots that were applied meanwhile are skipped. */
inline apply() {
  d_step {
    LAST_FOUND <= image || !isInTurn ->
    do
    :: image < LAST_FOUND ->
       image++;
       printf("reader: applies slot %d\n", image);
       require(readerAppliesTheLog, found[image - first] == history[image])
    :: else -> break
    od;
    skip
  }
}

/* `pollSlowStore` shows the newest slot to the poller before it is applied. `#read` of src/controller/log-poller.ts. */
inline preview() {
  if
  :: isSlowPoll && FOUND_COUNT == 1 && first == image + 1 && (found[0] != OTHERS_FENCE || BUG == PREVIEW_NOT_COMPARED) -> renew()
  :: else
  fi
}

inline readToEnd() {
  do
  :: fetchWindow();
     if
     :: atomic { BUG == CONFIRMATION_SKIPS_FLOOR && isConfirming && FOUND_COUNT == 0 -> break }
     :: atomic { !(BUG == CONFIRMATION_SKIPS_FLOOR && isConfirming && FOUND_COUNT == 0) -> readFloor() }
     fi;
     if
     :: atomic { floorSeen > first -> reload() }
     :: atomic { floorSeen <= first -> preview() };
        atomic { apply(); if :: FOUND_COUNT < 2 -> break :: else fi }
     fi
  od
}

/* ---- What the owner concludes from a read. ---- */

inline begin() {
  wasFenced = fenceSlot != 0;
  printf("reader: begins a read, fence in the log: %d\n", wasFenced)
}

/* Values that are no longer needed are cleared, so that they do not multiply the states. */
inline forget() {
  first = 0; found[0] = MISSING; found[1] = MISSING; floorSeen = 0; isConfirming = false; isSlowPoll = false; wasFenced = false
}

/* `#report` of src/controller/log-poller.ts, after a read to the end. The poller has ended if the image shows the fence. */
inline renew() {
  if
  :: !SHOWS_FENCE ->
     printf("reader: renews its lease\n");
     require(renewalIsTrue, !wasFenced);
     reach(LEASE_RENEWED, found[0] != MISSING)
  :: else
  fi
}

/* `confirmEpoch` of src/controller/broker-metadata.ts. */
inline confirmEpoch() {
  atomic { begin(); isConfirming = true };
  readToEnd();
  atomic { require(confirmationIsTrue, !wasFenced || SHOWS_FENCE); forget() }
}

/*
 * `pollSlot` of src/metadata/log/metadata-log.ts begins with a HEAD, and renews nothing. If the slot exists, the steps of another read
 * follow. So only the planted bug needs a step here.
 */
inline pollSlot() {
  atomic { BUG == HEAD_RENEWS && object[image + 1] == MISSING -> begin(); renew(); forget() }
}

/* `#readToEnd` of src/controller/log-poller.ts, or `pollSlowStore` of src/metadata/log/metadata-log.ts. */
inline pollToEnd() {
  atomic { begin(); if :: isSlowPoll = true :: skip fi };
  readToEnd();
  atomic { renew(); forget() }
}

/* `pollFloor` of src/metadata/log/metadata-log.ts, which a broker calls that is alone. */
inline pollFloor() {
  atomic { floorAtPoll = floor; printf("reader: polls the floor, which is %d\n", floor) };
  if
  :: floorAtPoll > image + (BUG == FLOOR_CHECK_OFF_BY_ONE -> 2 : 1) -> readToEnd()
  :: else
  fi;
  atomic { require(floorCheckCatchesUp, image + 1 >= floorAtPoll); floorAtPoll = 0; forget() }
}

/* ---- The other brokers. ---- */

inline append(appended) {
  d_step {
    lastSlot < SLOTS && (appended != OTHERS_FENCE || fenceSlot == 0 && entry == UPLOAD) ->
    slot = lastSlot + 1;
    printf("others: write %e in slot %d\n", appended, slot);
    create(appended);
    slot = 0
  }
}

/* `accept` of src/metadata/log/metadata-log.ts. Another broker sends a slot that it has applied. */
inline sendSlot() {
  d_step { image < lastSlot && !isInTurn -> image++; printf("others: send slot %d, and the broker applies it\n", image) }
}

/* The PUT of another paused writer succeeds in a deleted slot. */
inline recreateSlot() {
  atomic {
    select(slot : 1 .. SLOTS);
    if
    :: slot <= lastSlot && object[slot] == MISSING -> printf("others: a late PUT recreates slot %d\n", slot); object[slot] = STALE_ENTRY
    :: else
    fi;
    slot = 0
  }
}

/*
 * `prune` of src/metadata/log/snapshots.ts. A second snapshot is newer than the one below the new floor, so the floor stays at or below
 * the last slot.
 */
inline raiseFloor() {
  d_step { floor < lastSlot -> floor++; printf("others: raise the floor to %d\n", floor) }
}

/* `#deleteSlotsBelow` of the same file. A DELETE lands at any later time, and in any order. */
inline deleteSlot() {
  atomic {
    select(slot : 1 .. SLOTS);
    if
    :: slot < (BUG == DELETED_BEFORE_FLOOR -> lastSlot : floor) && object[slot] != MISSING ->
       printf("others: delete slot %d\n", slot);
       object[slot] = MISSING
    :: else
    fi;
    slot = 0
  }
}

/*
 * `raise` of src/metadata/log/floor.ts. A replaced controller's PUT of a lower floor arrives late. It names a step of the chain that
 * exists by now, so it fails. Only the planted bug lets it change anything.
 */
inline landLateFloor() {
  d_step { BUG == FLOOR_OVERWRITTEN && floor > 2 -> floor--; printf("others: a late PUT lowers the floor to %d\n", floor) }
}

/* ---- The processes. ---- */

active proctype Writer() {
  byte slot, floorSeen;
  bool isOurs;
  if :: entry = UPLOAD :: entry = OWN_FENCE fi;
  do
  :: draft();
     takeTurn();
     if :: isInTurn -> write() :: else fi
  od
}

/* Only the owner draws conclusions about its fence. The other broker's reads take the same steps, so they are left out. */
active proctype Reader() {
  byte first, floorSeen, floorAtPoll;
  mtype found[2];
  bool isSlowPoll, isConfirming, wasFenced;
  entry == UPLOAD;
  do :: confirmEpoch() :: pollSlot() :: pollToEnd() :: pollFloor() od
}

active proctype OtherBrokers() {
  byte slot;
  entry != 0;
  do
  :: append(OTHERS_CHANGE) :: append(OTHERS_FENCE) :: sendSlot()
  :: raiseFloor() :: deleteSlot() :: recreateSlot() :: landLateFloor()
  od
}
