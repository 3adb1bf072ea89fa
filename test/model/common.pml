/*
 * What all models share. README.md explains how to read Promela, and how to run a search.
 *
 * A search takes at most one of these names. Each model declares its own.
 *   -DBUG=NAME   plants a bug, which must break a rule.
 *   -DGOAL=NAME  looks for a state that must be reachable. Spin reports it as a violation of `goalIsNotReached`.
 *   -DGAP=NAME   checks a rule also in a case in which the code is known to break it. The steps stay the same.
 */
#ifndef BUG
#define BUG 0
#endif
#ifndef GOAL
#define GOAL 0
#endif
#ifndef GAP
#define GAP 0
#endif

/* Sets of small numbers. The set {0, 2} is the number 5. */
#define ONLY(n) (1 << (n))
#define BELOW(n) (ONLY(n) - 1)
#define HAS(set, n) (((set) & ONLY(n)) != 0)
#define INCLUDES(set, subset) (((subset) & ~(set)) == 0)
#define ADD(set, n) set = set | ONLY(n)
#define REMOVE(set, n) set = set & ~ONLY(n)

/*
 * A rule is a variable that stays true, so that Spin prints the rule's name when it is violated.
 * These are macros, because Spin 6.5 crashes on a long argument of an `inline`.
 */
#define require(rule, condition) rule = (condition); assert(rule)
#define reach(goal, condition) require(goalIsNotReached, !(GOAL == goal && (condition)))

bool goalIsNotReached = true;
