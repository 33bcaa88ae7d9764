"""A random life of one server, then one or two ways back, judged by what clients can observe.

    __main__.py   many seeds in parallel: the command line and the table of outcomes
    trial.py      one seed: its course
    site.py       a server, and cheap clients of both protocols
    sight.py      what clients see at one moment, and what the server lets each of them do
    world.py      what a seed has done so far: moments, snapshots, revocations, holders, fences
    life.py       the random steps of users and programs
    ways.py       the ways back, as an operator takes them
    operating.py  runs a command, and answers a refusal that offers a flag
    judges.py     the judgements
    saboteurs.py  seeded bugs: what spoils a way behind the judges' back
"""
