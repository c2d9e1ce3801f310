-- 1799181567 redlock1.736a1aeb49c93c6355280833efcdea7176a367a1.3600000.1799181567308959.6465706c6f79..2a882f73
CREATE TABLE public.redlock (
    resource bytea NOT NULL,
    token text NOT NULL,
    expires timestamp with time zone NOT NULL,
    number bigint DEFAULT 0 NOT NULL,
    holder text DEFAULT ''::text NOT NULL
)
WITH (fillfactor='50');
INSERT INTO public.redlock VALUES ('\x', 'redlock table version 1', '1970-01-01 00:00:00+00', 0, '23c9258e931aa083 d7b777b2a8229e45 0 3600000');
INSERT INTO public.redlock VALUES ('\x66656e636564', '', '1970-01-01 00:00:00+00', 1799181567235444, 'web-1 pid=16398 start=2027-01-05T20:39:26Z');
INSERT INTO public.redlock VALUES ('\x686f6c64', '2b07c793539831aeedae7282b6b23ccb53f170ab', '2027-01-05 21:39:27.273053+00', 0, 'web-1 pid=16404 start=2027-01-05T20:39:26Z');
INSERT INTO public.redlock VALUES ('\x6465706c6f79', '736a1aeb49c93c6355280833efcdea7176a367a1', '2027-01-05 21:39:27.321857+00', 1799181567308959, 'web-1 pid=16410 start=2027-01-05T20:39:26Z');
ALTER TABLE ONLY public.redlock
    ADD CONSTRAINT redlock_pkey PRIMARY KEY (resource);
