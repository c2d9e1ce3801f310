/// Keeps a client from running the code of another role.
///
/// A trigger, a rule, a default or a constraint runs with the permissions of whoever writes to the table. So each transaction begins with
/// a check of three rules:
///
/// 1. *The table and its schema belong to the owner of the database, or to a role that can become this user anyway.*
/// 2. *A user with any attribute or membership uses only a table without code.* Nothing says who has written such code.
/// 3. *An administrator uses only a table to which no lesser role can add code.* That role could do it right after the check.
///
/// The last two are about the user who signed in, because a trigger can undo `SET ROLE`.
enum PostgreSQLTrust {
    static let refusal = """
        another role could run code as this user through the table redlock. If this user has SUPERUSER or CREATEROLE, connect as the \
        application's role instead (run `redlock init` as the owner of the database and the schema). If the table has extra triggers, rules, checks \
        or defaults, or you did not create it, either drop it and run `redlock init`, or add ?schema=NAME to the URL. If your migration created \
        the table, transfer it to the database's owner with ALTER TABLE redlock OWNER TO
        """

    /// Ends the transaction by a division by zero if a rule is broken. The conditions see the table as `own`, its schema and the database.
    static func check(of table: String) -> String {
        """
        SELECT 1 / (count(*) = 0)::int
        FROM pg_class own JOIN pg_namespace space ON space.oid = relnamespace JOIN pg_database ON datname = current_database()
        WHERE own.oid = '\(table)'::regclass
        AND (\(hasUntrustedOwner) OR (\(isPrivileged) AND (\(hasCode) OR \(isOpenToLesserRole))))
        """
    }

    /// The schema `public` comes with the database, so no stranger has made it.
    private static let schemaOwner = "CASE WHEN nspname = 'public' THEN relowner ELSE nspowner END"

    private static let hasUntrustedOwner = """
        EXISTS (SELECT FROM unnest(ARRAY[relowner, \(schemaOwner)]) owner
        WHERE owner <> datdba AND NOT pg_has_role(owner, current_user, 'MEMBER'))
        """

    private static let isPrivileged = """
        EXISTS (SELECT FROM pg_roles me WHERE rolname = session_user AND (rolsuper OR rolcreaterole OR rolcreatedb OR rolreplication
        OR rolbypassrls OR EXISTS (SELECT FROM pg_auth_members WHERE member = me.oid)))
        """

    /// Types from the OID 16384 on are those of users, and may have checks.
    private static let hasCode = """
        (relkind <> 'r' OR relchecks > 0 OR relrowsecurity OR EXISTS (
        SELECT FROM pg_trigger WHERE tgrelid = own.oid
        UNION ALL SELECT FROM pg_rewrite WHERE ev_class = own.oid
        UNION ALL SELECT FROM pg_inherits WHERE inhparent = own.oid
        UNION ALL SELECT FROM pg_inherits WHERE inhrelid = own.oid
        UNION ALL SELECT FROM pg_statistic_ext WHERE stxrelid = own.oid
        UNION ALL SELECT FROM pg_index WHERE indrelid = own.oid AND (indexprs IS NOT NULL OR indpred IS NOT NULL)
        UNION ALL SELECT FROM pg_attribute WHERE attrelid = own.oid AND atttypid >= 16384
        UNION ALL SELECT FROM pg_attrdef WHERE adrelid = own.oid AND pg_get_expr(adbin, adrelid) NOT IN ('0', $$''::text$$)))
        """

    /// The owner of the schema can put another table in the place of ours. For `public`, that is usually the pseudo-role
    /// `pg_database_owner`, which stands for the owner of the database.
    private static let authors = """
        SELECT relowner
        UNION ALL SELECT nspowner WHERE pg_get_userbyid(nspowner) <> 'pg_database_owner'
        UNION ALL SELECT datdba WHERE pg_has_role(datdba, nspowner, 'MEMBER')
        UNION ALL SELECT grantee FROM aclexplode(relacl) WHERE privilege_type IN ('TRIGGER', 'REFERENCES')
        """

    /// Whether this user has a role that leads to the whole server, and an author of code has not. The grantee `PUBLIC` is no role.
    private static let isOpenToLesserRole = """
        EXISTS (SELECT FROM pg_roles ours, (\(authors)) author (id) LEFT JOIN pg_roles theirs ON theirs.oid = id
        WHERE pg_has_role(session_user, ours.oid, 'MEMBER') AND NOT pg_has_role(id, ours.oid, 'MEMBER')
        AND (ours.rolsuper OR (ours.rolcreaterole AND theirs.rolcreaterole IS NOT TRUE)
        OR ours.rolname IN ('pg_read_server_files', 'pg_write_server_files', 'pg_execute_server_program')))
        """
}
