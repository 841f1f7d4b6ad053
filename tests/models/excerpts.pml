/* A committed group of three members is released with excerpts of its decision (txn/group/group.h).
 * Part 0 has members 0 and 1, and part 1 has members 1 and 2. Each member has one lock in each of
 * its parts. How the decision comes about is groups.pml's matter, so any decision is tried.
 *
 * The owner may have withdrawn member 1 from part 0, although an earlier copy of the prewrite has
 * locked it there. The two ranges may merge at any time, and the keys of the parts then alternate.
 * When both releases are answered, the anchor forgets the group, and a recoverer rolls back any
 * lock that is left. Before that, it releases with the whole decision.
 *
 * Each name (-D) is a broken variant. */

#define LOCKS 4
#define PART(lock) (lock % 2)
#define MEMBER(lock) ((lock + 1) / 2)

bool done[3];
bool locked[LOCKS] = true, written[LOCKS];
bool withdrawn, merged, answered[2], forgotten;
byte at;

#ifdef LEAVES_OUT_THE_WITHDRAWN
#define IN_EXCERPT(part, member) (member == 2 * part || (member == 1 && (part == 1 || !withdrawn)))
#else
#define IN_EXCERPT(part, member) (member == 2 * part || member == 1)
#endif

inline unlock(lock, commits) {
    locked[lock] = false;
    written[lock] = commits
}

inline release_with_excerpt(part) {
    at = 0;
    do
    :: at == LOCKS -> break
    :: at < LOCKS ->
       if
       :: locked[at] && PART(at) == part ->
          if
          :: IN_EXCERPT(part, MEMBER(at)) -> unlock(at, done[MEMBER(at)])
          :: else -> break
          fi
#ifdef TAKES_THE_LOCKS_OF_ANOTHER_PART
       :: locked[at] && PART(at) != part && merged ->
          unlock(at, (IN_EXCERPT(part, MEMBER(at)) && done[MEMBER(at)]))
#endif
#ifdef STOPS_AT_ANOTHER_PART
       :: locked[at] && PART(at) != part && merged -> break
#endif
       :: else
       fi;
       at++
    od;
    at = 0;
    answered[part] = true
}

inline recover(lock) {
    locked[lock] -> unlock(lock, (!forgotten && done[MEMBER(lock)]))
}

#define IS_RIGHT(lock) (locked[lock] || written[lock] == done[MEMBER(lock)])

inline draw(flag) {
    if
    :: flag = true
    :: flag = false
    fi
}

init {
    atomic { draw(done[0]); draw(done[1]); draw(done[2]); draw(withdrawn) }
    do
    :: merged = true
    :: atomic { release_with_excerpt(0) }
    :: atomic { release_with_excerpt(1) }
    :: atomic { answered[0] && answered[1] -> forgotten = true }
    :: atomic { recover(0) }
    :: atomic { recover(1) }
    :: atomic { recover(2) }
    :: atomic { recover(3) }
    :: assert(IS_RIGHT(0) && IS_RIGHT(1) && IS_RIGHT(2) && IS_RIGHT(3))
    od
}
