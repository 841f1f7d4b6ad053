/* Copies of data directories (placement/service/arrival.c, placement/state/state.c).
 *
 * There is one node and one placement. Index 0 is the original of each, and 1 its copy, which is
 * taken at any moment and runs at another address. A node may be pointed at either placement at
 * each start, and may crash before it hears the answer. Each name (-D) is a broken variant. */

#define STARTS 4 /* of both directories together */
#define NONE 2

/* A node's directory, and its process. `past` is known to the checks alone: a bit for each process
 * that has served from the directory. */
bool exists[2];
byte accepted[2], accepted_at[2], sequence[2], past[2];
byte process[2];        /* 0: stopped */
byte serves[2] = NONE;  /* the placement that has accepted the process */

/* A placement, and its record of the node. `seen` is the past of its cluster. */
bool runs[2];
byte site[2], incarnation[2], predecessor[2], synced[2], address[2], seen[2];
bool confirmed[2];
bool registered[2]; /* known to the checks alone: the node has registered at this very placement */

byte drawn = 1;

#ifdef NO_PREDECESSOR
#define CONTINUES(n, p) true
#elif defined(FORGETS_LOST_ANSWERS)
#define CONTINUES(n, p) (accepted[n] == incarnation[p])
#else
#define CONTINUES(n, p) (accepted[n] == incarnation[p] || accepted[n] == predecessor[p])
#endif
#ifdef NO_PROBE
#define ANSWERS(n) false
#else
#define ANSWERS(n) (accepted_at[n] != n && serves[1 - n] != NONE)
#endif
#ifdef FOLLOWS_ANY_SITE
#define BELIEVES(n, p) true
#else
#define BELIEVES(n, p) (site[p] == site[serves[n]])
#endif

inline serve(n, p) {
    assert((seen[p] & ~past[n]) == 0); /* it has lost nothing of this cluster */
    assert((past[n] & ~seen[p]) == 0); /* and brings nothing of the other */
    process[n] = drawn; serves[n] = p; accepted[n] = drawn; accepted_at[n] = n;
    past[n] = past[n] | 1 << drawn; seen[p] = past[n];
    sequence[n]++; synced[p] = sequence[n]
}

inline start(n, p) {
    drawn++;
    if
    :: !ANSWERS(n) && CONTINUES(n, p) && sequence[n] >= synced[p] ->
        assert(serves[1 - n] != p); /* a running node is not displaced */
        incarnation[p] = drawn; predecessor[p] = accepted[n];
        address[p] = n; confirmed[p] = true; registered[p] = true;
        if
        :: serve(n, p)
        :: skip /* the answer is lost */
        fi
    :: else -> assert(exists[1] || runs[1]) /* without a copy, nobody is refused */
    fi
}

inline copy_placement() {
    runs[1] = true; site[1] = 1;
    incarnation[1] = incarnation[0]; predecessor[1] = predecessor[0];
    synced[1] = synced[0]; address[1] = address[0]; seen[1] = seen[0];
#ifdef KEEPS_ADDRESSES
    confirmed[1] = true
#endif
}

#define STEPS(n, p) \
    :: atomic { exists[n] && !process[n] && runs[p] && drawn <= STARTS -> start(n, p) } \
    :: atomic { serves[n] == p -> process[n] = 0; serves[n] = NONE } \
    :: atomic { serves[n] != NONE && runs[p] && BELIEVES(n, p) -> assert(serves[n] == p) } \
    :: atomic { confirmed[p] && address[p] == n && process[n] -> assert(registered[p]) }

active proctype operator() {
    atomic { exists[0] = true; runs[0] = true; confirmed[0] = true; registered[0] = true;
             incarnation[0] = 1; serve(0, 0) }
end:
    do
    STEPS(0, 0)
    STEPS(0, 1)
    STEPS(1, 0)
    STEPS(1, 1)
    :: atomic { !exists[1] -> exists[1] = true; accepted[1] = accepted[0];
                sequence[1] = sequence[0]; past[1] = past[0] }
    :: atomic { !runs[1] -> copy_placement() }
#ifdef SHOW_BOTH_SERVE
    :: assert(serves[0] != 0 || serves[1] != 1)
#endif
    od
}
