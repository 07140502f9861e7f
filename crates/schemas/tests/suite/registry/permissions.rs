//! What a caller may do, and that it learns nothing of hidden subjects.

use raftsman_schemas::registry::Right;

use super::rig::{Rig, request};

#[test]
fn each_request_needs_its_right() {
    for (line, needed) in [
        ("GET /subjects", None),
        ("GET /schemas/ids/1?subject=s", None),
        ("GET /subjects/s/versions/1/referencedby", Some((Right::Read, Some("s")))),
        ("POST /subjects/:.:s $A", Some((Right::Read, Some("s")))),
        ("POST /compatibility/subjects/s/versions $A", Some((Right::Read, Some("s")))),
        ("POST /contexts/c/subjects/s/versions $A", Some((Right::Write, Some(":.c:s")))),
        ("DELETE /subjects/s", Some((Right::Delete, Some("s")))),
        ("DELETE /subjects/s/versions/1", Some((Right::Delete, Some("s")))),
        ("DELETE /contexts/c", Some((Right::Delete, None))),
        ("GET /config/s", Some((Right::ReadSettings, Some("s")))),
        ("GET /mode", Some((Right::ReadSettings, None))),
        ("DELETE /config/:.c:", Some((Right::ChangeSettings, None))),
        ("PUT /mode/s {\"mode\":\"IMPORT\"}", Some((Right::ChangeSettings, Some("s")))),
    ] {
        assert_eq!(request(line).unwrap().right(), needed, "{line}");
        let status = Rig { allowed: |_, _| false, ..Rig::new() }.send(line).status;
        assert_eq!(status == 403, needed.is_some(), "{line}");
    }
}

#[test]
fn permissions_on_a_subject_do_not_let_anybody_choose_ids() {
    let mut rig = Rig { allowed: |_, subject| subject.is_some(), ..Rig::new() };
    rig.run(
        r#"
        PUT /mode/s {"mode":"IMPORT"}
        POST /subjects/s/versions {"schema":$A,"id":2147483647} =! 40301 the registry
        "#,
    );
}

#[test]
fn no_response_names_a_hidden_subject() {
    let mut rig = Rig::after(
        r#"
        POST /subjects/r/versions $A => {"id":1}
        POST /subjects/secret-r/versions $A => {"id":1}
        POST /subjects/secret-outer/versions {"schema":$OUTER,@R:r:1} => {"id":2}
        POST /subjects/outer/versions {"schema":$OUTER,@R:secret-r:1} => {"id":3}
        POST /subjects/:.secret:s/versions $INT
        PUT /config/other {"alias":"secret-r"}
        "#,
    );
    rig.allowed = |_, subject| !subject.is_some_and(|subject| subject.contains("secret"));
    rig.run(
        r#"
        GET /subjects => ["outer","r"]
        GET /subjects?offset=1 => ["r"]
        GET /contexts => ["."]
        GET /schemas?subjectPrefix=s => []
        GET /schemas/ids/1/subjects => ["r"]
        GET /schemas/ids/1/versions => [{"subject":"r","version":1}]
        GET /schemas/ids/2 =! 40403 Schema 2 not found
        GET /schemas/ids/2/subjects =! 40403
        GET /schemas/ids/3 =! 40301 a subject that this schema refers to
        GET /schemas?subjectPrefix=outer => [{"subject":"outer","version":1,"id":3,"schema":$OUTER}]
        GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32 =! 40403
        GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32/ids =! 40403
        GET /subjects/r/versions/1/referencedby => []
        DELETE /subjects/r =! 42206 you may not read
        GET /subjects/other/versions =! 40301 subject 'other'
        POST /subjects/other/versions $B =! 40301
        GET /config/other => {"compatibilityLevel":"BACKWARD"}
        PUT /config/mine {"alias":"secret-r"} =! 40301
        POST /subjects/top/versions {"schema":$TOP,@Outer:outer:1} =! 42201 you may not read
        POST /subjects/outer/versions {"metadata":{}} =! 42201 you may not read
        "#,
    );
    for line in [
        "GET /subjects/secret-X/versions",
        "GET /schemas/ids/1?subject=secret-X",
        r#"POST /subjects/mine/versions {"schema":$OUTER,@R:secret-X:1}"#,
        r#"POST /subjects/outer {"schema":$OUTER,@R:secret-X:1}"#,
    ] {
        let [hidden, missing] = ["r", "none"].map(|name| rig.send(&line.replace("-X", &format!("-{name}"))).body);
        assert_eq!(hidden.replace("secret-r", "secret-none"), missing);
    }
}
