/// Prevents a client from running code that another database role has attached to the table.
///
/// A trigger, a rule, a default or a constraint runs with the permissions of whoever writes to the table. So each
/// transaction begins with a check of three rules:
///
/// 1. *The table and its schema must have a trusted owner.* The owner of the database is trusted. So is a role that can
///    become this user anyway.
/// 2. *If this user is privileged, the table must have no code at all,* because PostgreSQL does not record who wrote
///    the code. Any role attribute or role membership makes a user privileged.
/// 3. *If this user is an administrator, no weaker role may be able to add code.* Such a role could add code right
///    after the check.
///
/// Rules 2 and 3 apply to the user who authenticated (`session_user`), because a trigger can undo `SET ROLE`.
enum PostgreSQLTrust {
    static let refusal = """
        another role could run code as this user through the table redlock. If this user has SUPERUSER or CREATEROLE, connect as the \
        application's role instead (run `redlock init` as the owner of the database and the schema). If the table has extra triggers, rules, checks \
        or defaults, or you did not create it, either drop it and run `redlock init`, or add ?schema=NAME to the URL. If your migration created \
        the table, transfer it to the database's owner with ALTER TABLE redlock OWNER TO
        """

    /// Returns a query that checks the trust rules. On a violation, the query divides by zero to abort the transaction.
    /// The interpolated conditions refer to the table as `own`.
    static func check(of table: String) -> String {
        """
        SELECT 1 / (count(*) = 0)::int
        FROM pg_class own JOIN pg_namespace space ON space.oid = relnamespace JOIN pg_database ON datname = current_database()
        WHERE own.oid = '\(table)'::regclass
        AND (\(hasUntrustedOwner) OR (\(isPrivileged) AND (\(hasCode) OR \(isOpenToLesserRole))))
        """
    }

    /// A SQL expression for the schema's owner, who must be trusted.
    ///
    /// The schema `public` needs no check, because it is created together with the database. For `public`, the
    /// expression substitutes the table's owner.
    private static let schemaOwner = "CASE WHEN nspname = 'public' THEN relowner ELSE nspowner END"

    private static let hasUntrustedOwner = """
        EXISTS (SELECT FROM unnest(ARRAY[relowner, \(schemaOwner)]) owner
        WHERE owner <> datdba AND NOT pg_has_role(owner, current_user, 'MEMBER'))
        """

    private static let isPrivileged = """
        EXISTS (SELECT FROM pg_roles me WHERE rolname = session_user AND (rolsuper OR rolcreaterole OR rolcreatedb OR rolreplication
        OR rolbypassrls OR EXISTS (SELECT FROM pg_auth_members WHERE member = me.oid)))
        """

    /// A SQL condition that is true if using the table may run user-defined code, such as a trigger or a rule.
    /// User-defined column types (OID 16384 and above) are included, because they may have check constraints.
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

    /// A query for the roles that can add code to the table. These include the schema's owner, who can replace the
    /// table. The owner of `public` is usually the pseudo-role `pg_database_owner`, which stands for the owner of the
    /// database.
    private static let authors = """
        SELECT relowner
        UNION ALL SELECT nspowner WHERE pg_get_userbyid(nspowner) <> 'pg_database_owner'
        UNION ALL SELECT datdba WHERE pg_has_role(datdba, nspowner, 'MEMBER')
        UNION ALL SELECT grantee FROM aclexplode(relacl) WHERE privilege_type IN ('TRIGGER', 'REFERENCES')
        """

    /// A SQL condition that is true if a weaker role could gain control of the server by adding code to the table. That
    /// is the case if this user has an administrator role that one of the table's ``authors`` lacks.
    ///
    /// The LEFT JOIN is needed for the grantee `PUBLIC`, which has no row in `pg_roles`.
    private static let isOpenToLesserRole = """
        EXISTS (SELECT FROM pg_roles ours, (\(authors)) author (id) LEFT JOIN pg_roles theirs ON theirs.oid = id
        WHERE pg_has_role(session_user, ours.oid, 'MEMBER') AND NOT pg_has_role(id, ours.oid, 'MEMBER')
        AND (ours.rolsuper OR (ours.rolcreaterole AND theirs.rolcreaterole IS NOT TRUE)
        OR ours.rolname IN ('pg_read_server_files', 'pg_write_server_files', 'pg_execute_server_program')))
        """
}
